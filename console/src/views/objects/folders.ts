// Groups objects into folders by the slashes in their names.
import type { StoredObject } from "../../server/objects";

/** An object, or a folder with the sum and the latest time of all objects below it. */
export interface Entry {
  type: "folder" | "file" | "link";
  name: string;
  size: number;
  mtime: string;
  objects: StoredObject[];
}

/** Folders first. A filter finds the objects of all folders below. */
export function entriesOf(objects: StoredObject[], folder: string, filter: string): Entry[] {
  const folders = new Map<string, Entry>();
  const files: Entry[] = [];
  for (const object of objects) {
    const { name, size, mtime, options } = object;
    const isMatch = name.slice(folder.length).toLowerCase().includes(filter.toLowerCase());
    if (!name.startsWith(folder) || !isMatch) continue;
    if (name === folder && !size && !options?.link) continue; // it marks the open folder
    const path = name.slice(0, name.indexOf("/", folder.length) + 1);
    const entry = { name, size, mtime, objects: [object] };
    const known = folders.get(path);
    if (filter || !path) files.push({ ...entry, type: options?.link ? "link" : "file" });
    else if (!known) folders.set(path, { ...entry, type: "folder", name: path });
    else {
      known.objects.push(object);
      known.size += size;
      if (mtime > known.mtime) known.mtime = mtime;
    }
  }
  return [...folders.values(), ...files];
}
