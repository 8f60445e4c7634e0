// An image as a picture; of anything else the beginning.
import { useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { readObject, readRange, type StoredObject } from "../../server/objects";
import { Await } from "../../ui/states";
import { Value } from "../../ui/value";

const HEAD_BYTES = 64 * 1024;
const IMAGE_BYTES_MAX = 16 * 1024 * 1024;
const SIGNATURES = {
  png: /^\x89PNG/,
  jpeg: /^\xff\xd8\xff/,
  gif: /^GIF8/,
  webp: /^RIFF....WEBP/s,
  avif: /^....ftypavif/s,
  "svg+xml": /^\s*(<[?!][^>]*>\s*)*<svg/,
};

/** A blob URL would give an SVG's scripts the console's origin when the user opens it in a tab. */
function dataUrl(blob: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}

async function load(object: StoredObject): Promise<{ head: Uint8Array; image?: string }> {
  const head = new Uint8Array(
    await (await readRange(object, 0, Math.min(HEAD_BYTES, object.size))).arrayBuffer(),
  );
  const start = String.fromCharCode(...head.subarray(0, 512));
  const [format] = Object.entries(SIGNATURES).find(([, signature]) => signature.test(start)) ?? [];
  if (!format || object.size > IMAGE_BYTES_MAX) return { head };
  return {
    head,
    image: await dataUrl(new Blob([await readObject(object)], { type: `image/${format}` })),
  };
}

export function Preview({ object }: { object: StoredObject }) {
  const loaded = useLoad(() => load(object), [object.nuid]);
  const [broken, setBroken] = useState<string>();
  return (
    <Await of={loaded}>
      {({ head, image }) =>
        image && image !== broken ? (
          <img class="preview" alt="Preview" src={image} onError={() => setBroken(image)} />
        ) : (
          <Value label="Preview" data={head} isCut={head.length < object.size} />
        )
      }
    </Await>
  );
}
