// Takes files from a picker or by drag and drop. It asks before it replaces an object.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { errorText, plural } from "../../lib/format";
import { reloadAll } from "../../lib/load";
import { getObject, writeObject } from "../../server/objects";
import { Dialog, show } from "../../ui/dialog";
import { toast } from "../../ui/toast";
import { queueTransfer } from "./transfers";

type Place = { store: string; folder: string };

async function upload({ store, folder }: Place, picked: File[]): Promise<void> {
  const files = picked.map((file) => new File([file], folder + file.name, { type: file.type }));
  try {
    const jobs = await Promise.all(
      files.map(async (file) => ({ file, old: await getObject(store, file.name) })),
    );
    const taken = jobs.filter(({ old }) => old && !old.deleted).map(({ file }) => file.name);
    const begin = async () => {
      for (const { file, old } of jobs)
        queueTransfer("Upload", file.name, file.size, (transfer) =>
          writeObject(store, file, old, transfer).finally(reloadAll),
        );
      return "";
    };
    if (taken.length)
      show(
        <Dialog
          title={`Replace ${plural(taken.length, "object")}?`}
          action="Replace"
          isDangerous
          onSubmit={begin}
        >
          <p>The store already has {taken.join(", ")}.</p>
        </Dialog>,
      );
    else await begin();
  } catch (error) {
    toast(errorText(error));
  }
}

export function UploadButton({ store, folder }: Place) {
  const picker = useRef<HTMLInputElement>(null);
  return (
    <>
      <button class="primary" onClick={() => picker.current?.click()}>
        Upload
      </button>
      <input
        ref={picker}
        type="file"
        multiple
        hidden
        onChange={({ currentTarget }) => {
          void upload({ store, folder }, [...(currentTarget.files ?? [])]);
          currentTarget.value = "";
        }}
      />
    </>
  );
}

/** Covers the page while files are dragged over it. */
export function DropZone({ store, folder }: Place) {
  const [isOver, setOver] = useState(false);
  useLayoutEffect(() => {
    const abort = new AbortController();
    const onDrag = (event: DragEvent) => {
      const { type, dataTransfer } = event;
      if (!dataTransfer?.types.includes("Files")) return;
      event.preventDefault();
      setOver(type === "dragover");
      if (type !== "drop") return;
      if ([...dataTransfer.items].some((item) => item.webkitGetAsEntry()?.isDirectory))
        toast("Drop files, not folders.");
      else void upload({ store, folder }, [...dataTransfer.files]);
    };
    addEventListener("dragover", onDrag, { signal: abort.signal });
    addEventListener("drop", onDrag, { signal: abort.signal });
    return () => abort.abort();
  }, [store, folder]);
  return (
    isOver && (
      <div class="drop" onDragLeave={() => setOver(false)}>
        Drop to upload to {store}
        {folder && `/${folder}`}
      </div>
    )
  );
}
