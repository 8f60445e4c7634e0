// Links to a folder and to those above it.
import { hrefWith } from "../lib/route";

/** `folder` is empty or ends with `separator`. */
export function Path({ root, folder, separator }: Record<"root" | "folder" | "separator", string>) {
  const names = folder.split(separator).slice(0, -1);
  return (
    <nav class="path" aria-label="Folder">
      <a href={hrefWith({ folder: "" })}>{root}</a>
      {names.map((name, i) => (
        <>
          {" › "}
          <a href={hrefWith({ folder: names.slice(0, i + 1).join(separator) + separator })}>
            {name || separator}
          </a>
        </>
      ))}
    </nav>
  );
}
