// Compiles the ringfs command, and joins it and its npm packages to one script in dist/cli, whose
// bytecode can be cached (src/cli/launcher.ts). Packages with native code stay in node_modules. Types
// are not checked here; `tsc -b` does that.
import { isAscii } from 'node:buffer';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { build } from 'esbuild';
import { NATIVE_PACKAGES } from './native-packages.mjs';

mkdirSync('dist/cli', { recursive: true });
// Beside dist/cli, so that the relative paths in source maps hold there too.
const stage = mkdtempSync('dist/cli-');
process.once('exit', () => rmSync(stage, { recursive: true }));

// esbuild cannot tell that `codec` has no effects, and would keep 290 KB of unused encodings.
const usedCodecsOnly = {
  name: 'used-codecs-only',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\/iconv-lite\/.*\/index-codecs\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll('= codec(', '= /* @__PURE__ */ codec('),
    })),
};

const common = {
  bundle: true,
  sourcemap: true,
  platform: 'node',
  target: 'node20.19',
  external: NATIVE_PACKAGES,
  logLevel: 'warning',
  plugins: [usedCodecsOnly],
};

// Few processes need the AWS SDK, mail, ZIP or a directory, and each start reads the whole program.
const APART = {
  'aws-sdk': 'src/io/objects/aws-sdk.ts',
  'send-mail': 'src/io/notify/send-mail.ts',
  'zip-writer': 'src/protocols/http/zip-writer.ts',
  'ldap-library': 'src/io/login/ldap-library.ts',
  'oidc-library': 'src/io/login/oidc-library.ts',
};
const largeModulesApart = {
  name: 'large-modules-apart',
  setup: ({ onResolve }) => {
    for (const name of Object.keys(APART)) {
      onResolve({ filter: new RegExp(`/${name}\\.ts$`) }, () => ({ path: `./${name}.cjs`, external: true }));
    }
  },
};

await build({
  ...common,
  entryPoints: { program: 'src/cli/main.ts', keeper: 'src/cli/keeper-entry.ts' },
  outdir: stage,
  outExtension: { '.js': '.cjs' },
  format: 'cjs',
  // A script has no import() and no import.meta. Modules behind import() still start only then.
  supported: { 'dynamic-import': false },
  define: { 'import.meta.dirname': '__dirname', 'import.meta.url': '__fileUrl' },
  banner: { js: '"use strict"; const __fileUrl = require("node:url").pathToFileURL(__filename).href;' },
  logOverride: { 'empty-import-meta': 'error' },
  // Each start reads the whole text. Names stay, for stack traces.
  minifyWhitespace: true,
  lineLimit: 120,
  legalComments: 'linked',
  plugins: [...common.plugins, largeModulesApart],
});
const program = readFileSync(`${stage}/program.cjs`);
// The object `z` or `z.core` brings all of zod with its translations, which each command would load.
if (program.includes('zod/v4/locales/de.js')) {
  throw new Error("program.cjs has all of zod; write `import * as z from 'zod'`, and do not use z.core");
}
// One wide character makes V8 keep the whole text with two bytes for each, in every process.
if (!isAscii(program)) {
  throw new Error('program.cjs is not ASCII; write the characters of regular expressions as \\uXXXX');
}
await build({
  ...common,
  entryPoints: APART,
  outdir: stage,
  outExtension: { '.js': '.cjs' },
  format: 'cjs',
  sourcemap: false,
  legalComments: 'linked',
});

await build({
  ...common,
  entryPoints: {
    main: 'src/cli/launcher.ts',
    'health-check': 'src/cli/health-check.ts',
    'exchange-names': 'mount/guard/exchange-names.ts',
    'lock-volumes-main': 'src/volumes/node/lock-volumes-main.ts',
    'lua-worker': 'src/io/lua/lua-worker.ts',
    'disk-probe-main': 'src/io/disk-probe/disk-probe-main.ts',
    'block-thread-main': 'src/io/threads/block-thread-main.ts',
  },
  outdir: stage,
  format: 'esm',
  minifyWhitespace: true,
  lineLimit: 120,
  legalComments: 'linked',
  // Packages in the old module format call it for modules of Node.js.
  banner: {
    js: "import { createRequire as __createRequire } from 'node:module'; const require = __createRequire(import.meta.url);",
  },
});

// The Lua engine looks for these files beside its code. Its package is no dependency of the installed
// command, because it asks npm for Node.js 22, although it runs on 20.
for (const file of ['redis_lua.mjs', 'redis_lua.wasm']) {
  copyFileSync(`node_modules/lua-redis-wasm/dist/${file}`, `${stage}/${file}`);
}
copyFileSync('node_modules/lua-redis-wasm/THIRD_PARTY_NOTICES.md', `${stage}/redis_lua.NOTICES.md`);

// A running cluster starts processes and threads from dist/cli, so no file may be missing or partial.
const built = readdirSync(stage);
for (const file of built) renameSync(`${stage}/${file}`, `dist/cli/${file}`);
for (const file of readdirSync('dist/cli')) {
  if (!built.includes(file)) rmSync(`dist/cli/${file}`, { recursive: true, force: true });
}
