import { STATUS_CODES } from 'node:http';
import type { HttpReply } from '../../../ports/http.ts';
import { type GatewayCode, GatewayError } from '../errors.ts';
import { CONTENT_HEADERS } from '../replies.ts';
import type { XmlElement } from '../xml.ts';
import { dav, xmlText } from './xml.ts';

export const XML_HEADERS: Readonly<Record<string, string>> = {
  ...CONTENT_HEADERS,
  'content-type': 'application/xml; charset=utf-8',
  'cache-control': 'no-store',
};

export const documentStart = (root: string): string =>
  `<?xml version="1.0" encoding="utf-8"?>\n<D:${root} xmlns:D="DAV:">`;

export const documentEnd = (root: string): string => `</D:${root}>\n`;

/** An answer whose root is an element of WebDAV. */
export function xmlReply(status: number, root: string, ...content: XmlElement[]): HttpReply {
  const body = `${documentStart(root)}${content.map((each) => xmlText(each)).join('')}${documentEnd(root)}`;
  return { status, headers: XML_HEADERS, body };
}

/** What a multi-status answer says of one file or folder. `groups` has properties by status. */
export function response(
  href: string,
  groups: readonly (readonly [number, readonly XmlElement[]])[],
): XmlElement {
  const filled = groups.filter(([, properties]) => properties.length > 0);
  const propstats = (filled.length > 0 ? filled : [[200, []] as const]).map(([status, properties]) =>
    dav('propstat', dav('prop', ...properties), dav('status', `HTTP/1.1 ${status} ${STATUS_CODES[status]}`)),
  );
  return dav('response', dav('href', href), ...propstats);
}

/** A refusal for which RFC 4918 (section 16) has an element. */
export class ConditionError extends GatewayError {
  readonly condition: XmlElement;

  constructor(code: GatewayCode, message: string, condition: XmlElement) {
    super(code, message);
    this.condition = condition;
  }
}
