import { type Document, isScalar, LineCounter, type Node, parseDocument, visit } from 'yaml';
import { decodeTextFile, TextFileError, UNDECODED } from '../base/text-file.ts';

/** YAML and JSON files that people write. */

export interface YamlContent {
  /** Each scalar is the text that the file has, such as `01` or `true`, or null. */
  readonly written: unknown;
  /** With numbers and booleans as YAML defines them. */
  readonly typed: unknown;
}

/** Causes for which the parser's own words do not tell what to change. */
const CAUSES: Readonly<Record<string, string>> = {
  TAB_AS_INDENT: 'indent with spaces, not with tabs',
  DUPLICATE_KEY: 'this key is there twice',
  MULTIPLE_DOCS: 'a second document begins; remove the line ---',
  BLOCK_AS_IMPLICIT_KEY: "check the indentation, and put a value that has ': ' in quotes",
  MULTILINE_IMPLICIT_KEY: "write 'name: value', with a space after the colon",
};

/** What comes with text from a web page or from code, and confuses the parser. */
const PASTED: readonly (readonly [sign: RegExp, cause: string])[] = [
  [/^```/m, 'remove the lines with ```'],
  [/^\/\/ /m, 'a comment begins with #, not with //'],
  [/^(?:[ -]*[\w-]+:| *-?)\u00a0/m, 'it has a no-break space; type a plain space instead'],
];

/** Throws TextFileError. Its message has the line number and no content, which may be secret. */
export function parseYamlFile(bytes: Uint8Array): YamlContent {
  const lineCounter = new LineCounter();
  const refusal = (offset: number, cause: string): TextFileError =>
    new TextFileError(`line ${lineCounter.linePos(offset).line}: ${cause}`);
  // Only the parser knows where a comment begins. So the scalars are checked for undecoded bytes.
  const text = decodeTextFile(bytes, () => true);
  const document: Document = parseDocument(text, {
    lineCounter,
    prettyErrors: false,
    uniqueKeys: areSameKey,
    logLevel: 'error',
  });
  for (const [sign, cause] of PASTED) {
    const found = sign.exec(text);
    if (found !== null) throw refusal(found.index, cause);
  }
  const [error] = document.errors;
  if (error !== undefined) {
    throw refusal(error.pos[0], CAUSES[error.code] ?? error.message.replace(/(:| \\).*/s, ''));
  }
  const typed = plainValue(document);
  visit(document, {
    Scalar: (_key, node) => {
      if (node.source?.includes(UNDECODED) === true) {
        throw refusal(node.range?.[0] ?? 0, 'it is neither UTF-8 nor UTF-16; save the file in UTF-8');
      }
      if (node.value !== null) node.value = node.source;
    },
  });
  return { written: plainValue(document), typed };
}

/** `1.1` and `1.10` are different keys. */
const areSameKey = (a: Node, b: Node): boolean => isScalar(a) && isScalar(b) && a.source === b.source;

function plainValue(document: Document): unknown {
  try {
    return document.toJS();
  } catch {
    throw new TextFileError('a value that begins with * names no anchor, or too many; put it in quotes');
  }
}
