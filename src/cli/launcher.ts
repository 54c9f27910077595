/**
 * Becomes dist/cli/main.js. It runs program.cjs, which is main.ts with all that it imports, from
 * cached bytecode.
 */
import { isAscii } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { ownUid } from '../../mount/user-folder.ts';
import { CachedScript } from '../io/os/code-cache.ts';
import { keepHeapTogether } from '../io/os/heap-placement.ts';
import { isPrivateFolder } from '../io/os/state-folder.ts';
import { commandWords } from './command-words.ts';

/** scripts/bundle.mjs ends the program with its SHA-256. */
const HASH_LINE_BYTES = 65;
const PROLOGUE = Buffer.from('(function (require, __filename, __dirname) {');
const EPILOGUE = Buffer.from('})');

function runCached(file: string, args: readonly string[]): void {
  const body = readFileSync(file);
  // The process keeps the text. A joined or sliced string would keep a second copy of it.
  const bytes = Buffer.concat([PROLOGUE, body, EPILOGUE]);
  const source = bytes.toString(isAscii(bytes) ? 'latin1' : 'utf8');
  // `ringfs mount` only starts a child with the same command, which does the work.
  const role = process.send === undefined ? 'parent' : 'child';
  const cached = new CachedScript(source, file, {
    folder: `/tmp/ringfs-code-${ownUid()}`,
    isTrusted: (folder) => isPrivateFolder(folder, ownUid()),
    key: body.subarray(-HASH_LINE_BYTES).toString(),
    // Each command has its own cache, because V8 loads all bytecode of a cache at once.
    use: `${commandWords(args)} ${role}`,
  });
  process.once('exit', (status) => {
    // A failure or a help text has run little of the command.
    if (status === 0 && !args.includes('--help') && !args.includes('-h')) cached.save();
  });
  const run = cached.script.runInThisContext() as (...parameters: unknown[]) => void;
  run(createRequire(file), file, path.dirname(file));
}

// These run long. Loading the program would already scatter much of their heap.
if (['server', 'mount'].includes(commandWords(process.argv.slice(2)))) keepHeapTogether();

const program = path.join(import.meta.dirname, 'program.cjs');
// Node.js finds source maps only for modules that it has loaded itself.
if (process.sourceMapsEnabled || process.env.NODE_DISABLE_COMPILE_CACHE) createRequire(program)(program);
else runCached(program, process.argv.slice(2));
