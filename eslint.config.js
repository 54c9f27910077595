// Only what Biome cannot check: rules that need types, and the width of comments.
import tseslint from 'typescript-eslint';

const COMMENT_COLUMNS_MAX = 100;
const COMMENT_WIDTH_FILES = ['src/**/*.ts', 'mount/**/*.ts', 'test/**/*.ts'];

/** Biome does not wrap comments. A line with a URL may be wider. */
const commentWidth = {
  meta: {
    type: 'layout',
    schema: [],
    messages: { wide: 'The comment ends in column {{columns}}; the last one allowed is {{max}}.' },
  },
  create: (context) => ({
    Program() {
      const { lines } = context.sourceCode;
      for (const { loc } of context.sourceCode.getAllComments()) {
        for (let line = loc.start.line; line <= loc.end.line; line++) {
          const text = lines[line - 1].slice(0, line === loc.end.line ? loc.end.column : undefined);
          if (text.length <= COMMENT_COLUMNS_MAX || /https?:\/\//.test(text)) continue;
          const data = { columns: text.length, max: COMMENT_COLUMNS_MAX };
          context.report({ loc: { line, column: COMMENT_COLUMNS_MAX }, messageId: 'wide', data });
        }
      }
    },
  }),
};

export default [
  { ignores: ['dist/**', 'src/gen/ringfs/**', 'node_modules/**', '*.cjs', '*.js', 'scripts/**'] },
  {
    files: ['src/**/*.ts', 'mount/**/*.ts', 'test/**/*.ts'],
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    languageOptions: {
      parser: tseslint.parser,
      parserOptions: {
        project: ['./tsconfig.json', './tsconfig.core.json'],
        tsconfigRootDir: import.meta.dirname,
      },
    },
    plugins: { '@typescript-eslint': tseslint.plugin },
    rules: {
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-misused-promises': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/await-thenable': 'error',
      curly: ['error', 'multi-line'],
      'max-lines': ['error', { max: 800 }],
    },
  },
  {
    // node:test's it() and describe() return promises that the runner itself awaits.
    files: ['test/**/*.ts'],
    rules: {
      '@typescript-eslint/no-floating-promises': [
        'error',
        {
          allowForKnownSafeCalls: [
            { from: 'package', name: ['it', 'test', 'describe', 'suite'], package: 'node:test' },
          ],
        },
      ],
    },
  },
  {
    // A rule of the VFS, such as the owner of new files, must hold for every protocol.
    files: ['src/{protocols,sync}/**/*.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        {
          patterns: [
            {
              regex: '/(ports/(meta|block)-service|content/[\\w-]+|vfs/(?!listing).+)\\.ts$',
              message: 'Front ends read through Tree.meta, and change files through Tree.files.',
            },
            {
              regex: '/base/ids\\.ts$',
              importNames: ['ROOT_INO'],
              message: 'The key of a client may have a path. Use clientRoot.',
            },
          ],
        },
      ],
    },
  },
  {
    files: COMMENT_WIDTH_FILES,
    plugins: { ringfs: { rules: { 'comment-width': commentWidth } } },
    rules: { 'ringfs/comment-width': 'error' },
  },
];
