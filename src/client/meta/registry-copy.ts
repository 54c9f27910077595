import type { BlockNodeState, RegistryUpdate, RegistryVersion } from '../../gen/ringfs/v1/meta.ts';

/** The registry of block nodes, as a process knows it. The leader sends only what has changed. */
export class RegistryCopy {
  static readonly NONE = new RegistryCopy([], { leader: 0, number: 0 });
  /** Removed ones too. */
  readonly nodes: BlockNodeState[];
  /** For the next request. */
  readonly version: RegistryVersion;

  private constructor(nodes: BlockNodeState[], version: RegistryVersion) {
    this.nodes = nodes;
    this.version = version;
  }

  /** The copy after the answer to a request with `version`. */
  after(nodes: BlockNodeState[], update: RegistryUpdate | undefined): RegistryCopy {
    const version = update?.version ?? RegistryCopy.NONE.version;
    if (update?.isWhole !== false) return new RegistryCopy(nodes, version);
    if (nodes.length === 0) return this;
    const byId = new Map([...this.nodes, ...nodes].map((node) => [node.info?.id, node]));
    return new RegistryCopy([...byId.values()], version);
  }
}
