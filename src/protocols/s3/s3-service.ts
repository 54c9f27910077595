import { toHex } from '../../base/bytes.ts';
import type { Ino } from '../../base/ids.ts';
import type { Random } from '../../base/random.ts';
import type { Timers } from '../../ports/clock.ts';
import type { HttpMethod, HttpReply, HttpRequest, HttpRoute, HttpService } from '../../ports/http.ts';
import type { Logger } from '../../ports/logger.ts';
import type { GatewayContext } from '../http/context.ts';
import { GatewayError } from '../http/errors.ts';
import { checkOrigin } from '../http/guard.ts';
import { keepRemovingUploads } from '../http/parts.ts';
import { Slots } from '../http/slots.ts';
import { sentWhileAllowed, whileAllowed } from '../http/while-allowed.ts';
import { EVERYTHING, type S3Access, type S3Keys } from './access.ts';
import { S3Call, type S3Context } from './call.ts';
import { S3Error, s3FailureOf } from './errors.ts';
import { REQUEST_ID_BYTES, S3_XML_REQUESTS_MAX } from './limits.ts';
import { ComputedMd5s } from './objects/changed-content.ts';
import { removeAbandoned } from './objects/uploads.ts';
import { operationOf } from './operations.ts';
import { isLegacyLink, verifyLegacyLink } from './request/legacy-link.ts';
import { withLinkHeaders } from './request/link-headers.ts';
import { type ChunkSigner, isSigned, verifySignature } from './request/signature.ts';
import { xml } from './xml.ts';

export interface S3Components {
  readonly logger: Logger;
  readonly timers: Timers;
  readonly random: Random;
  /** Undefined: every client may do everything, and signatures are not checked. */
  readonly keys: S3Keys | undefined;
}

const REQUEST_ID = 'x-amz-request-id';
const UNKNOWN_KEY: readonly string[] = ['InvalidAccessKeyId', 'SignatureDoesNotMatch'];
const METHODS: readonly HttpMethod[] = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];

/**
 * The tree of a cluster as S3: files are objects, and the directories of one folder are buckets.
 */
export class S3Service implements HttpService {
  readonly routes: readonly HttpRoute[];
  readonly #components: S3Components;
  readonly #context: S3Context;
  /** Directories of the clients that have their own. Uploads are beside their buckets. */
  readonly #roots = new Set<Ino>();

  constructor(
    components: S3Components,
    gateway: GatewayContext,
    options: Pick<S3Context, 'root' | 'lenient'>,
  ) {
    this.#components = components;
    const xmlRequests = new Slots(S3_XML_REQUESTS_MAX, 'requests in XML');
    this.#context = { ...options, gateway, random: components.random, xmlRequests, md5s: new ComputedMd5s() };
    this.routes = [{ path: '/*', methods: METHODS, handle: (request) => this.#handle(request) }];
  }

  /** Without keys, a page of another origin could act for the user of a browser. */
  admit(request: Pick<HttpRequest, 'method' | 'headers'>): void {
    if (this.#components.keys === undefined) checkOrigin(request, []);
  }

  /** Removes uploads that were given up, until `signal` is aborted. */
  async removeAbandonedUploads(signal: AbortSignal): Promise<void> {
    const { gateway, root } = this.#context;
    const remove = async (): Promise<number> => {
      const ctx = { caller: gateway.caller, signal };
      let removed = await removeAbandoned(ctx, gateway.tree, root);
      for (const own of this.#roots) {
        removed += await removeAbandoned(ctx, { ...gateway.tree, root: own }, '/');
      }
      return removed;
    };
    await keepRemovingUploads(this.#components, remove, signal);
  }

  async #handle(request: HttpRequest): Promise<HttpReply> {
    const { call, verifyAgain } = await this.#admitted(request);
    const { writes, handle } = operationOf(call);
    const { access, bucketName } = call;
    if (bucketName !== '' && !(writes ? access.mayWrite(bucketName) : access.mayRead(bucketName))) {
      throw new S3Error(
        'AccessDenied',
        `the key may not ${writes ? 'change' : 'read'} the bucket ${bucketName}`,
      );
    }
    const whole = await handle(call);
    const reply = verifyAgain ? sentWhileAllowed(whole, this.#components.timers, verifyAgain) : whole;
    return { ...reply, headers: { ...reply.headers, [REQUEST_ID]: this.#newRequestId() } };
  }

  #newRequestId(): string {
    return toHex(this.#components.random.bytes(REQUEST_ID_BYTES)).toUpperCase();
  }

  async #admitted(
    request: HttpRequest,
  ): Promise<{ readonly call: S3Call; readonly verifyAgain?: () => Promise<unknown> }> {
    const { keys, timers } = this.#components;
    const whole = await withLinkHeaders(request);
    if (keys === undefined) return { call: new S3Call(this.#context, whole, EVERYTHING) };
    if (!isSigned(request)) throw new S3Error('AccessDenied', 'the request is not signed');
    const nowMs = timers.wallTime().sec * 1000;
    const verify = async (): Promise<{ access: S3Access; signer: ChunkSigner | undefined }> =>
      isLegacyLink(request)
        ? { access: await verifyLegacyLink(whole, keys, nowMs), signer: undefined }
        : await verifySignature(request, keys, nowMs);
    const { access, signer } = await verify().catch(async (thrown: unknown) => {
      const mayBeNew = thrown instanceof S3Error && UNKNOWN_KEY.includes(thrown.code);
      if (!mayBeNew || keys.catchUp === undefined) throw thrown;
      await keys.catchUp();
      return await verify();
    });
    const verifyAgain = (): Promise<unknown> =>
      verify().catch((thrown: unknown) => {
        throw thrown instanceof S3Error
          ? new GatewayError('FORBIDDEN', 'the key has ended meanwhile')
          : thrown;
      });
    const allowed = whileAllowed(whole, timers, verifyAgain);
    return { call: new S3Call(this.#contextOf(access, verifyAgain), allowed, access, signer), verifyAgain };
  }

  #contextOf({ owner, identity, root, name }: S3Access, stillAllowed: () => Promise<unknown>): S3Context {
    const guest = { party: name ?? '', stillAllowed };
    const gateway = this.#context.gateway.of({ ...(owner && { owner }), identity, root, name, guest });
    if (root === undefined) return { ...this.#context, gateway };
    this.#roots.add(root);
    return { ...this.#context, gateway, root: '/' };
  }

  failure(thrown: unknown, path: string | undefined): HttpReply {
    const { status, code, message, headers } = s3FailureOf(thrown);
    const requestId = this.#newRequestId();
    if (status >= 500 && !(thrown instanceof S3Error)) {
      this.#components.logger.warn({ path, code, requestId, err: thrown }, 'an S3 request failed');
    }
    const error = { Code: code, Message: message, Resource: path ?? '', RequestId: requestId };
    return xml(status, 'Error', error, { ...headers, [REQUEST_ID]: requestId });
  }

  notFound(path: string): HttpReply {
    return this.failure(new S3Error('MethodNotAllowed', `use ${METHODS.join(', ')}`), path);
  }
}
