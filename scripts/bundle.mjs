// Compiles the ringfs command, and joins it and its npm packages to a few files in dist/cli. Node.js
// starts it in a third of the CPU time that one file for each module takes. Packages with native code
// stay in node_modules. Types are not checked here; `tsc -b` does that.
import { copyFileSync, rmSync } from 'node:fs';
import { build } from 'esbuild';
import { NATIVE_PACKAGES } from './native-packages.mjs';

rmSync('dist/cli', { recursive: true, force: true });
await build({
  entryPoints: ['src/cli/main.ts', 'src/cli/health-check.ts', 'src/io/lua/lua-worker.ts'],
  entryNames: '[name]',
  outdir: 'dist/cli',
  bundle: true,
  splitting: true,
  sourcemap: true,
  format: 'esm',
  platform: 'node',
  target: 'node20.15',
  external: NATIVE_PACKAGES,
  // Packages in the old module format call it for modules of Node.js.
  banner: {
    js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
  },
  logLevel: 'warning',
});

// The Lua engine looks for these files beside its code. Its package is no dependency of the installed
// command, because it asks npm for Node.js 22, although it runs on 20.
for (const file of ['redis_lua.mjs', 'redis_lua.wasm']) {
  copyFileSync(`node_modules/lua-redis-wasm/dist/${file}`, `dist/cli/${file}`);
}
copyFileSync('node_modules/lua-redis-wasm/THIRD_PARTY_NOTICES.md', 'dist/cli/redis_lua.NOTICES.md');
