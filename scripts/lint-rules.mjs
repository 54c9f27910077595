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

export default { meta: { name: 'ringfs' }, rules: { 'comment-width': commentWidth } };
