import type { S3Access, S3Keys } from '../../protocols/s3/access.ts';
import type { ClientTokens } from './client-tokens.ts';

/**
 * Clients with tokens as owners of S3 keys. The access key is the name of the client, and the
 * secret key one of its tokens. `others` has the keys of a file.
 */
export class S3ClientKeys implements S3Keys {
  readonly #tokens: Pick<ClientTokens, 'named' | 'catchUp'>;
  readonly #others: S3Keys | undefined;

  constructor(tokens: Pick<ClientTokens, 'named' | 'catchUp'>, others: S3Keys | undefined) {
    this.#tokens = tokens;
    this.#others = others;
  }

  catchUp(): Promise<void> {
    return this.#tokens.catchUp();
  }

  async find(accessKey: string): Promise<S3Access | undefined> {
    const other = await this.#others?.find(accessKey);
    if (other !== undefined) return other;
    const found = await this.#tokens.named(accessKey);
    const [secret, ...furtherSecrets] = found?.tokens ?? [];
    if (found === undefined || secret === undefined) return undefined;
    const { name, readOnly, owner, identity, root } = found.rights;
    return {
      secret,
      furtherSecrets,
      name,
      mayRead: () => true,
      mayWrite: () => !readOnly,
      owner,
      identity,
      root,
    };
  }
}
