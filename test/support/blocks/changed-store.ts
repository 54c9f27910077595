import type { BlockStore } from '../../../src/ports/block-store.ts';

/** `store` with some methods replaced. Later changes of `changes` count too. */
export function changedStore(store: BlockStore, changes: Partial<BlockStore>): BlockStore {
  return new Proxy(store, {
    get(target, name) {
      const value: unknown = Reflect.get(changes, name) ?? Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
