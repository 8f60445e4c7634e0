// Bundles the console and prints its files, compressed, as the table of front/http/console_files.h.
import { readFileSync, readdirSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { buildSync } from "esbuild";

/** @param {string} entry */
function bundle(entry) {
  const { outputFiles, metafile } = buildSync({
    entryPoints: [entry],
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2022",
    // Calls of h() are shorter than those of the JSX runtime that tsconfig.json names for the types.
    tsconfigRaw: { compilerOptions: { jsxFactory: "h", jsxFragmentFactory: "Fragment" } },
    inject: entry.endsWith(".tsx") ? ["preact"] : [],
    alias: {
      // The package is CommonJS, so its own entry would bring all its modules.
      "@nats-io/nats-core": "./src/nats-core.ts",
      // The package's default has its loops unrolled. One signature or secret needs no speed.
      tweetnacl: "./node_modules/tweetnacl/nacl.js",
    },
    charset: "utf8",
    legalComments: "none",
    metafile: true,
    write: false,
  });
  return {
    text: outputFiles.map((file) => file.text).join(""),
    inputs: Object.keys(metafile.inputs),
  };
}

/**
 * The licence of each bundled package, without indentation. Packages with the same text share one copy.
 * @param {string[]} inputs
 */
function licences(inputs) {
  const folders = new Set(
    inputs.flatMap((path) => path.match(/^.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? []),
  );
  /** @type {Map<string, string[]>} */
  const packagesByText = new Map();
  for (const folder of [...folders].sort()) {
    const { name, version } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
    const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
    if (files.length === 0) throw new Error(`${name} has no licence file`);
    const text = files.map((file) => readFileSync(`${folder}/${file}`, "utf8").trim()).join("\n\n");
    // Copies of the Apache licence differ only behind its terms.
    for (const part of text.split(/(?<=END OF TERMS AND CONDITIONS)\s+/))
      packagesByText.set(part, [...(packagesByText.get(part) ?? []), `${name} ${version}`]);
  }
  const notices = [...packagesByText].map(
    ([text, names]) => `==== ${names.join(", ")} ====\n\n${text.replace(/^ +/gm, "")}\n`,
  );
  return ["Holdwater's console contains these packages.\n", ...notices].join("\n");
}

/**
 * @param {string} path
 * @param {string} type
 * @param {string} text
 */
function row(path, type, text) {
  const gzip = gzipSync(text, { level: 9 });
  const literal = gzip
    .toString("hex")
    .replace(/../g, "\\x$&")
    .replace(/.{1,96}/g, '\n"$&"');
  return `{"${path}", "${type}; charset=utf-8", {${literal}, ${gzip.length}}, ${Buffer.byteLength(text)}},`;
}

const script = bundle("src/main.tsx");
console.log(`#include "front/http/console_files.h"
const ConsoleFile console_files[] = {
${row("/", "text/html", readFileSync("src/index.html", "utf8"))}
${row("/console/main.js", "text/javascript", `/*! Licences: licences.txt */\n${script.text}`)}
${row("/console/main.css", "text/css", bundle("src/styles/main.css").text)}
${row("/console/icon.svg", "image/svg+xml", readFileSync("src/icon.svg", "utf8"))}
${row("/console/licences.txt", "text/plain", licences(script.inputs))}
{0}};`);
