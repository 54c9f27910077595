// Makes the generated codecs in a folder use WireReader, WireWriter and EMPTY_BYTES of src/base.
// ts-proto has no option for that. If its output changes, the result does not compile.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const folder = process.argv[2];
for (const name of readdirSync(folder)) {
  const path = join(folder, name);
  const text = readFileSync(path, 'utf8')
    .replaceAll('new Uint8Array(0)', 'EMPTY_BYTES')
    // WireReader returns numbers, and refuses those that are not safe.
    .replace(/\nfunction longToNumber\(.*?\n}\n/s, '')
    .replace(/longToNumber\((reader\.\w+\(\))\)/g, '$1')
    .replace(/\bBinary(Reader|Writer)\b/g, 'Wire$1');
  const imports = [
    ...(text.includes('EMPTY_BYTES') ? ['import { EMPTY_BYTES } from "../../../base/bytes.ts";'] : []),
    'import { WireReader } from "../../../base/wire-reader.ts";',
    'import { WireWriter } from "../../../base/wire-writer.ts";',
  ];
  writeFileSync(path, text.replace(/^import .* from "@bufbuild\/protobuf\/wire";$/m, imports.join('\n')));
}
