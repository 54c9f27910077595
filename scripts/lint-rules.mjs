// Our own rules for oxlint.
const COMMENT_COLUMNS_MAX = 100;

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

/** Finds a module that writes a file and renames it, by the text of the two paths. */
const oneStateWriter = {
  meta: {
    type: 'problem',
    schema: [],
    messages: { second: 'This writes a draft and renames it. Use src/io/os/state-file.ts.' },
  },
  create(context) {
    // The file systems of RingFS have methods with the same names.
    if (!context.sourceCode.text.includes("'node:fs")) return {};
    const written = new Set();
    const renamed = [];
    return {
      CallExpression({ callee, arguments: [file] }) {
        if (file === undefined) return;
        const name = (callee.property ?? callee).name ?? '';
        if (/^rename(Sync)?$/.test(name)) renamed.push(file);
        if (/^((writeFile|open)(Sync)?|createWriteStream)$/.test(name))
          written.add(context.sourceCode.getText(file));
      },
      'Program:exit'() {
        for (const node of renamed) {
          if (written.has(context.sourceCode.getText(node))) context.report({ node, messageId: 'second' });
        }
      },
    };
  },
};

/** Allows only those imports of `child_process` that run a program to its end. */
const oneSupervisor = {
  meta: {
    type: 'problem',
    schema: [],
    messages: { second: 'Start a process that keeps running with src/daemon/children/supervisor.ts.' },
  },
  create: (context) => ({
    ImportDeclaration({ source, specifiers, importKind }) {
      if (!/^(node:)?child_process$/.test(source.value) || importKind === 'type') return;
      for (const node of specifiers) {
        const isAllowed = node.importKind === 'type' || /^(execFile|\w+Sync)$/.test(node.imported?.name);
        if (!isAllowed) context.report({ node, messageId: 'second' });
      }
    },
  }),
};

export default {
  meta: { name: 'ringfs' },
  rules: {
    'comment-width': commentWidth,
    'one-state-writer': oneStateWriter,
    'one-supervisor': oneSupervisor,
  },
};
