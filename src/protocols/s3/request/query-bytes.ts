import { encodeName } from '../../http/path.ts';

/** Decodes percent signs to bytes, which need not be UTF-8. Anything else stays as it is. */
export const percentDecoded = (text: string): Buffer =>
  Buffer.from(
    text.replaceAll(/%([0-9A-Fa-f]{2})/g, (_, digits: string) =>
      String.fromCharCode(Number.parseInt(digits, 16)),
    ),
    'latin1',
  );

/** Names and values of a query as bytes, in the order of the URL. */
export const queryBytes = (search: string): (readonly [Buffer, Buffer])[] =>
  search
    .split('&')
    .filter((field) => field !== '')
    .map((field) => {
      const at = field.indexOf('=');
      const decode = (text: string): Buffer => percentDecoded(text.replaceAll('+', ' '));
      return at < 0
        ? [decode(field), Buffer.alloc(0)]
        : [decode(field.slice(0, at)), decode(field.slice(at + 1))];
    });

/** Percent-encoded, but for slashes. */
export const encodeKey = (key: Uint8Array): string => encodeName(key).replaceAll('%2F', '/');
