import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { formatBytes } from '../../../base/format-bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { utcText } from '../../../base/instant.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import type { Tree } from '../../../client/files/tree.ts';
import {
  completeEntries,
  type ListingPart,
  type ListingPosition,
  listEntries,
} from '../../../client/vfs/listing.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import type { Attr, SharedLink } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { encodeName } from '../path.ts';
import { streamed } from '../replies.ts';

/** The pages of a link. They have no script, because their address is a secret. */

const HEADERS: Readonly<Record<string, string>> = {
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy':
    "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'cross-origin-opener-policy': 'same-origin',
};

/** The colours are those of page/app.css. */
const STYLE = `
:root { color-scheme: light dark; font: 15px/1.5 system-ui, sans-serif;
  --ground: #f6f7f9; --card: #fff; --text: #1c2430; --faint: #5b6675; --line: #dde2e9; --accent: #1a5fb4 }
@media (prefers-color-scheme: dark) { :root {
  --ground: #14181e; --card: #1c222b; --text: #e6eaf0; --faint: #9aa6b5; --line: #303947; --accent: #7db4f5 } }
body { background: var(--ground); color: var(--text) }
main { max-width: 50rem; margin: 2rem auto; padding: 0 .3rem }
h1 { margin-bottom: 0; font-size: 1.4rem }
h1, td:first-child { overflow-wrap: anywhere }
h1 + p { margin-top: .2rem; color: var(--faint) }
a, button { color: var(--accent) }
form { margin: 1rem 0 }
button { padding: 0; border: 0; background: none; font: inherit; text-decoration: underline; cursor: pointer }
td a:not(:hover) { text-decoration: none }
table { width: 100%; border: 1px solid var(--line); border-radius: 10px; border-spacing: 0; background: var(--card) }
th, td { padding: .55rem .7rem; color: var(--faint); font-size: .85rem; text-align: right; white-space: nowrap }
td { border-top: 1px solid var(--line) }
td:first-child { font-size: inherit }
th:first-child, td:first-child { width: 100%; text-align: left; white-space: pre-wrap }`;

const escaped = (text: string): string => text.replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`);

/** `title` is text. */
const pageStart = (title: string): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(title)}</title>
<style>${STYLE}</style>
<main>
<h1>${escaped(title)}</h1>
`;

const PAGE_END = '</main>\n</html>\n';

export const messagePage = (
  status: number,
  message: string,
  headers: Readonly<Record<string, string>> = {},
): HttpReply => ({
  status,
  headers: { ...headers, ...HEADERS },
  body: pageStart(`${message.charAt(0).toUpperCase()}${message.slice(1)}.`) + PAGE_END,
});

interface Listed {
  readonly link: SharedLink;
  /** The path of the directory below that of the link. */
  readonly names: readonly Uint8Array[];
  readonly attr: Attr;
}

/**
 * The files and directories in a directory, in the byte order of their names. Programs read it as
 * an index, so it has all of them. It is sent while it is read, and breaks off after a failure.
 */
export async function listingPage(
  context: GatewayContext,
  { method, signal }: HttpRequest,
  { link, names, attr }: Listed,
): Promise<HttpReply> {
  const { tree, top } = context;
  // A refusal must come before the status.
  await requireAccess(tree, attr.ino, attr.size === 0 ? R_OK : R_OK | X_OK, signal);
  if (method === 'HEAD') return { status: 200, headers: HEADERS };
  const title = [top.length === 0 ? 'Files' : textOf(top[0]!), ...names.map(textOf)].join(' / ');
  const until = utcText({ sec: link.expiresSec }).slice(0, 16).replace('T', ' ');
  // A program that follows all links would fetch each file again in the ZIP of each folder above.
  const start = `${pageStart(title)}<p>Shared by ${escaped(link.maker)} until ${until} UTC.</p>
<form>${names.length === 0 ? '' : '<a href="../">Folder above</a> · '}<button name="zip">Download this folder as ZIP</button></form>
`;
  const body = table(start, rowsOf(tree, attr.ino as Ino, signal));
  return streamed(await context.place('listings', signal), HEADERS, body);
}

const TABLE_START =
  '<table>\n<tr><th scope="col">Name</th><th scope="col">Size</th><th scope="col">Modified</th></tr>\n';

async function* table(start: string, parts: AsyncIterable<string>): AsyncGenerator<Uint8Array, void> {
  let isEmpty = true;
  for await (const rows of parts) {
    if (rows === '') continue;
    yield Buffer.from(isEmpty ? start + TABLE_START + rows : rows);
    isEmpty = false;
  }
  yield Buffer.from(`${isEmpty ? `${start}<p>There are no files here.</p>` : '</table>'}\n${PAGE_END}`);
}

/** The rows of one part of the directory at a time. */
async function* rowsOf({ meta }: Tree, ino: Ino, signal: AbortSignal): AsyncGenerator<string, void> {
  for (let from: ListingPosition | undefined = { after: EMPTY_BYTES, startVersion: undefined }; from; ) {
    const part: ListingPart = await listEntries(meta, ino, from, READDIR_ENTRIES_MAX, true, signal);
    const entries = await completeEntries(meta, ino, part.entries, signal);
    yield entries
      .map(({ name, attr }) => (attr && (isDirectory(attr) || isRegular(attr)) ? row(name, attr) : ''))
      .join('');
    from = part.end ? undefined : part.next;
  }
}

function row(name: Uint8Array, attr: Attr): string {
  const slash = isDirectory(attr) ? '/' : '';
  const anchor = `<a href="./${encodeName(name)}${slash}"><bdi>${escaped(textOf(name))}</bdi>${slash}</a>`;
  const modified = new Date(attr.mtimeSec * 1000).toJSON()?.split('T')[0] ?? '';
  return `<tr><td>${anchor}</td><td>${slash === '' ? formatBytes(attr.size) : ''}</td><td>${modified}</td></tr>\n`;
}
