import { fourDigitDateOf } from '../../base/instant.ts';
import type { HttpReply } from '../../ports/http.ts';
import { escaped } from '../http/xml.ts';

const NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

/** An array repeats the element, and undefined leaves it out. */
function elementText(name: string, content: unknown, attributes = ''): string {
  if (content === undefined) return '';
  if (Array.isArray(content)) return content.map((item) => elementText(name, item)).join('');
  const children =
    typeof content === 'object'
      ? Object.entries(content ?? {}).map(([child, value]) => elementText(child, value))
      : [escaped(String(content))];
  return `<${name}${attributes}>${children.join('')}</${name}>`;
}

/**
 * An element with its content. Like at AWS, errors have no namespace: botocore would not find their
 * code.
 */
export function xml(
  status: number,
  root: string,
  content: object,
  headers: Readonly<Record<string, string>> = {},
): HttpReply {
  return {
    status,
    headers: { 'content-type': 'application/xml', ...headers },
    body: `<?xml version="1.0" encoding="UTF-8"?>\n${elementText(root, content, root === 'Error' ? '' : ` xmlns="${NAMESPACE}"`)}`,
  };
}

/** A time as answers have it. */
export const isoTime = (sec: number): string => fourDigitDateOf(sec).toISOString();
