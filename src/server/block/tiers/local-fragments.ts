import { defined } from '../../../base/assert.ts';
import { toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { parseFragment } from '../../../content/erasure/fragments.ts';
import { fragmentPrefix, parseObjectName } from '../../../core/tiers/names.ts';
import { BlockErrorCode } from '../../../gen/ringfs/v1/block.ts';
import type { FragmentsReply, FragmentsRequest, PutFragment } from '../../../gen/ringfs/v1/tiers.ts';
import type { BlockStore } from '../../../ports/block-store.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { ObjectStore } from '../../../ports/object-store.ts';
import { BlockRequestError } from '../wire.ts';

export interface LocalFragmentsComponents {
  readonly files: ObjectStore;
  /** It knows the room on the disk. */
  readonly store: Pick<BlockStore, 'stats'>;
  readonly logger: Logger;
  /** A fragment of this block was damaged, and does not count any more. */
  readonly onDamaged: (id: BlockId) => void;
}

const NOTHING: FragmentsReply = { present: [], names: [] };

const blockOfName = (name: string): BlockId =>
  toHex(defined(parseObjectName(name, ''), 'the name of a fragment').blockId) as BlockId;

const isBadSector = (error: unknown): boolean =>
  ((error as Error).cause as { readonly code?: string } | undefined)?.code === 'EIO';

/** The fragments on the disk of this node. */
export class LocalFragments {
  readonly #c: LocalFragmentsComponents;

  constructor(components: LocalFragmentsComponents) {
    this.#c = components;
  }

  /** Throws BlockRequestError, ObjectStoreError. */
  async serve(request: FragmentsRequest): Promise<FragmentsReply> {
    const { files } = this.#c;
    const { $case, value } = defined(request.body, 'a checked request');
    switch ($case) {
      case 'put':
        await this.#put(value);
        return NOTHING;
      case 'get':
        return {
          ...NOTHING,
          data: await (value.length > 0 ? files.get(value.name, value) : this.checked(value.name)),
        };
      case 'has': {
        const present: boolean[] = [];
        for (const name of value.names) present.push(await this.#has(name, value.read));
        return { ...NOTHING, present };
      }
      case 'delete':
        await files.delete(value.names);
        return NOTHING;
      case 'list': {
        const names: string[] = [];
        for await (const name of files.list(fragmentPrefix(toHex(value)))) names.push(name);
        return { ...NOTHING, names };
      }
    }
  }

  /** A fragment with a bad sector does not count. It stays until a rebuild has replaced it. */
  async #has(name: string, read: boolean): Promise<boolean> {
    try {
      const bytes = await (read ? this.checked(name) : this.#c.files.get(name, { offset: 0, length: 1 }));
      return bytes !== undefined;
    } catch (error) {
      if (!isBadSector(error)) throw error;
      return false;
    }
  }

  /** Checks a fragment, and returns the bytes that were read. Throws ObjectStoreError. */
  async scrub(name: string): Promise<number> {
    try {
      return (await this.checked(name))?.length ?? 0;
    } catch (error) {
      if (!isBadSector(error)) throw error;
      this.#c.logger.error({ err: error, fragment: name }, 'stored fragment cannot be read');
      this.#c.onDamaged(blockOfName(name));
      return 0;
    }
  }

  async #put({ name, data }: PutFragment): Promise<void> {
    if (parseFragment(data)?.position !== parseObjectName(name, '')?.position) {
      throw new BlockRequestError(BlockErrorCode.INVALID, 'the fragment is damaged');
    }
    if ((await this.#c.store.stats()).availableBytes < data.length) {
      throw new BlockRequestError(BlockErrorCode.NO_SPACE, 'the disk is full');
    }
    await this.#c.files.put(name, data);
  }

  /**
   * The whole fragment. One that does not match its checksum is deleted. Throws ObjectStoreError.
   */
  async checked(name: string): Promise<Uint8Array | undefined> {
    const { files, logger, onDamaged } = this.#c;
    const bytes = await files.get(name);
    if (bytes === undefined || parseFragment(bytes) !== undefined) return bytes;
    logger.error({ fragment: name }, 'stored fragment is corrupt');
    await files.delete([name]);
    onDamaged(blockOfName(name));
    return undefined;
  }
}
