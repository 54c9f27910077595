// Prints src/content/erasure/dot.wat as a TypeScript module with its binary.
import { readFileSync } from 'node:fs';
import wabt from 'wabt';

const SOURCE = 'src/content/erasure/dot.wat';
const module = (await wabt()).parseWat(SOURCE, readFileSync(SOURCE, 'utf8'));
module.validate();
const hex = Buffer.from(module.toBinary({}).buffer).toString('hex');
const lines = hex.match(/.{1,100}/g).map((line) => `  '${line}'`);
console.log(
  `// Generated from ${SOURCE}. Do not edit.\nexport const DOT_KERNEL_HEX: string =\n${lines.join(' +\n')};`,
);
