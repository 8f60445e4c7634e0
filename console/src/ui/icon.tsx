const PATHS = {
  overview: "M3 12h4l3-8 4 16 3-8h4",
  cluster: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  buckets: "M12 12l8-8m-3 3l3 3M13 15.5a4.5 4.5 0 1 1-9 0 4.5 4.5 0 0 1 9 0",
  objects: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  streams: "M3 6q4.5-3 9 0t9 0M3 12q4.5-3 9 0t9 0M3 18q4.5-3 9 0t9 0",
  consumers: "M12 3v11m-4-4l4 4 4-4M4 14v6h16v-6",
  clients: "M4 5h16v11H4zM9 20h6M12 16v4",
  messaging: "M4 8h16m-4-4l4 4-4 4M20 16H4m4-4l-4 4 4 4",
  events: "M13 3L5 14h6l-1 7 9-11h-7z",
  keys: "M12 3l8 3v6c0 4-3 8-8 9-5-1-8-5-8-9V6zM12 10v4",
  folder: "M3 5h6l2 3h10v11H3z",
  file: "M6 3h8l5 5v13H6zM14 3v5h5",
  link: "M7 17L17 7M9 7h8v8",
  lock: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4",
  theme: "M20 14A8 8 0 1 1 10 4a7 7 0 0 0 10 10",
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
