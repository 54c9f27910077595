import assert from 'node:assert/strict';
import { request } from 'node:http';
import { childOf } from '../../../src/protocols/http/dav/xml.ts';
import { elementsOf, parseXml, textIn, type XmlElement } from '../../../src/protocols/http/xml.ts';
import { type Answer, answerOf } from './gateway-fixture.ts';

type Headers = Readonly<Record<string, string>>;

/** What a multi-status answer says of one resource: its properties by their local names. */
export type Described = ReadonlyMap<string, { readonly status: number; readonly element: XmlElement }>;

export const basic = (name: string, token: string): Headers => ({
  authorization: `Basic ${Buffer.from(`${name}:${token}`).toString('base64')}`,
});

export const submit = (token: string): Headers => ({ if: `(<${token}>)` });

export const lockBody = (scope = 'exclusive'): string =>
  `<lockinfo xmlns="DAV:"><lockscope><${scope}/></lockscope><locktype><write/></locktype><owner>me</owner></lockinfo>`;

export const setBody = (properties: string): string =>
  `<D:propertyupdate xmlns:D="DAV:" xmlns:x="urn:x"><D:set><D:prop>${properties}</D:prop></D:set></D:propertyupdate>`;

/** The resources of a multi-status answer, by their `href`. */
export function multistatus({ status, body }: Answer): Map<string, Described> {
  assert.equal(status, 207, String(body));
  const responses = elementsOf(parseXml(body.toString(), { depthMax: 64, nodesMax: Infinity })).map(
    (response): [string, Described] => {
      const properties = elementsOf(response).flatMap((propstat) =>
        elementsOf(childOf(propstat, 'prop')).map((element) => {
          const line = textIn(childOf(propstat, 'status')!);
          return [element.name, { status: Number(line.split(' ')[1]), element }] as const;
        }),
      );
      return [textIn(childOf(response, 'href')!), new Map(properties)];
    },
  );
  return new Map(responses);
}

/** Sends requests of WebDAV to a local gateway. Paths are below /dav/, and go unchanged. */
export class DavClient {
  readonly #port: number;
  readonly #headers: Headers;

  constructor(port: number, headers: Headers = {}) {
    this.#port = port;
    this.#headers = headers;
  }

  /** A path that begins with a slash is taken from the top of the server. */
  ask(method: string, path: string, headers: Headers = {}, body?: string | Uint8Array): Promise<Answer> {
    const target = {
      host: '127.0.0.1',
      port: this.#port,
      path: path.startsWith('/') ? path : `/dav/${path}`,
    };
    const sent = request({ ...target, method, headers: { ...this.#headers, ...headers }, agent: false });
    const answer = answerOf(sent);
    sent.end(body);
    return answer;
  }

  async status(method: string, path: string, headers?: Headers, body?: string | Uint8Array): Promise<number> {
    return (await this.ask(method, path, headers, body)).status;
  }

  put(path: string, content: string | Uint8Array, headers?: Headers): Promise<number> {
    return this.status('PUT', path, headers, content);
  }

  async text(path: string): Promise<string> {
    const { status, body } = await this.ask('GET', path);
    assert.equal(status, 200, path);
    return String(body);
  }

  move(from: string, to: string, headers?: Headers): Promise<number> {
    return this.status('MOVE', from, { destination: `/dav/${to}`, ...headers });
  }

  copy(from: string, to: string, headers?: Headers): Promise<number> {
    return this.status('COPY', from, { destination: `/dav/${to}`, ...headers });
  }

  /** The `href`s of a folder's entries. */
  async list(path: string): Promise<string[]> {
    const body = '<propfind xmlns="DAV:"><prop><resourcetype/></prop></propfind>';
    const answer = await this.ask('PROPFIND', path, { depth: '1' }, body);
    assert.equal(answer.status, 207, String(answer.body));
    return [...String(answer.body).matchAll(/<D:href>([^<]*)/g)].slice(1).map(([, href]) => href!);
  }

  /** The text of a property, such as `D:getetag` or `x:color`. Undefined if it is absent. */
  async property(path: string, name: string): Promise<string | undefined> {
    const body = `<D:propfind xmlns:D="DAV:" xmlns:x="urn:x"><D:prop><${name}/></D:prop></D:propfind>`;
    const [described] = multistatus(await this.ask('PROPFIND', path, { depth: '0' }, body)).values();
    const found = described?.get(name.slice(2));
    return found?.status === 200 ? textIn(found.element) : undefined;
  }

  /** The status of each property. */
  async set(path: string, properties: string, headers?: Headers): Promise<number[]> {
    const [described] = multistatus(await this.ask('PROPPATCH', path, headers, setBody(properties))).values();
    return [...(described?.values() ?? [])].map(({ status }) => status);
  }

  tryLock(path: string, scope?: string): Promise<number> {
    return this.status('LOCK', path, {}, lockBody(scope));
  }

  /** Returns the token. */
  async lock(path: string, headers: Headers = {}, scope?: string): Promise<string> {
    const answer = await this.ask('LOCK', path, headers, lockBody(scope));
    assert.ok(answer.status < 300, `${answer.status} ${answer.body}`);
    return String(answer.headers['lock-token']).slice(1, -1);
  }

  unlock(path: string, token: string): Promise<number> {
    return this.status('UNLOCK', path, { 'lock-token': `<${token}>` });
  }
}
