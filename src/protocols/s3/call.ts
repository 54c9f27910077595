import { unless } from '../../base/errno.ts';
import { isDirectory, isRegular } from '../../base/posix.ts';
import type { Random } from '../../base/random.ts';
import { textOf } from '../../client/files/file-info.ts';
import { type Place, resolveBelow } from '../../client/files/resolve.ts';
import { countRead, type Tree } from '../../client/files/tree.ts';
import type { TreePath } from '../../client/files/tree-path.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../ports/file-system.ts';
import type { HttpRequest } from '../../ports/http.ts';
import type { GatewayContext } from '../http/context.ts';
import { parsePath } from '../http/path.ts';
import type { Slot, Slots } from '../http/slots.ts';
import type { S3Access } from './access.ts';
import { S3Error } from './errors.ts';
import { findBucket } from './objects/bucket.ts';
import type { ComputedMd5s } from './objects/changed-content.ts';
import type { ChunkSigner } from './request/signature.ts';

/** State that all requests share. */
export interface S3Context {
  readonly gateway: GatewayContext;
  /** Path of the directory whose subdirectories are the buckets. */
  readonly root: string;
  /** Unfinished parts need no room in the quotas of their bucket. */
  readonly lenient?: boolean | undefined;
  readonly random: Random;
  readonly xmlRequests: Slots;
  readonly md5s: ComputedMd5s;
}

/** An admitted request. */
export class S3Call {
  readonly context: S3Context;
  readonly http: HttpRequest;
  readonly access: Pick<S3Access, 'mayRead' | 'mayWrite'>;
  /** Undefined if signatures are not checked. */
  readonly signer: ChunkSigner | undefined;
  /** Empty for a request about all buckets. */
  readonly bucketName: string;
  /** Percent-encoded. Empty for a request about a bucket. */
  readonly key: string;

  constructor(context: S3Context, http: HttpRequest, access: S3Call['access'], signer?: ChunkSigner) {
    this.context = context;
    this.http = http;
    this.access = access;
    this.signer = signer;
    const [, bucket = '', key = ''] = /^([^/]*)\/?(.*)$/s.exec(http.rest) ?? [];
    this.bucketName = bucket;
    this.key = key;
  }

  get tree(): Tree {
    return this.context.gateway.tree;
  }

  get ctx(): OpContext {
    return { caller: this.context.gateway.caller, signal: this.http.signal };
  }

  /** Waits until the body of the request may be parsed. Throws BUSY. */
  placeForXml(): Promise<Slot> {
    return this.context.xmlRequests.take(this.context.gateway.guest.party, this.http.signal);
  }

  /** Throws NoSuchBucket. */
  async bucket(name: string = this.bucketName): Promise<Attr> {
    const { attr } = await findBucket(this.tree, this.context.root, name, this.http.signal);
    if (attr !== undefined && isDirectory(attr)) return attr;
    throw new S3Error('NoSuchBucket', `there is no bucket ${JSON.stringify(name)}`);
  }

  /**
   * The object of a key, with a directory only for a key that ends with a slash. Undefined if there
   * is none.
   */
  async object(bucket: Attr, path: TreePath): Promise<(Place & { readonly attr: Attr }) | undefined> {
    // A key through something that is no directory, or is removed meanwhile, has no object.
    const resolving = resolveBelow(this.tree.meta, bucket, path.names, this.http.signal);
    const { entry, attr } = (await resolving.catch(unless('ENOENT', 'ENOTDIR', 'ESTALE'))) ?? {};
    countRead(this.tree, entry?.parent ?? bucket.ino);
    if (attr === undefined || isDirectory(attr) !== path.directory) return undefined;
    return isDirectory(attr) || isRegular(attr) ? { entry, attr } : undefined;
  }

  /** The object of the request. Throws NoSuchBucket, NoSuchKey. */
  async existingObject(): Promise<Attr> {
    const path = this.path();
    const found = await this.object(await this.bucket(), path);
    if (found === undefined) throw new S3Error('NoSuchKey', 'there is no such object');
    return found.attr;
  }

  /** The key of a file as text, for answers. */
  get keyText(): string {
    return this.path().names.map(textOf).join('/');
  }

  path(): TreePath {
    return parsePath(this.key);
  }
}
