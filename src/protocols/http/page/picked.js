// @ts-check
/**
 * Files and folders that the user has chosen or dropped.
 *
 * `names` is the path from the folder to which they go. An entry without a file is a folder.
 * @typedef {{ names: string[], file?: File }} Picked
 */

/**
 * The files of an input. With `webkitdirectory`, they have a path.
 * @param {HTMLInputElement} input
 * @returns {Picked[]}
 */
export const chosen = (input) =>
  [...(input.files ?? [])].map((file) => ({
    names: (file.webkitRelativePath || file.name).split('/'),
    file,
  }));

/**
 * Everything that was dropped, with whole folders. The browser forgets the items after the event,
 * so this reads them before its first `await`.
 * @param {DataTransfer} transfer
 * @param {(names: string[]) => void} onUnread gets each entry that the browser cannot read
 * @returns {Promise<Picked[]>}
 */
export async function dropped(transfer, onUnread) {
  const entries = [...transfer.items].flatMap((item) => item.webkitGetAsEntry() ?? []);
  /** @type {Picked[]} */
  const picked = [];
  for (const entry of entries) await collect(entry, [], picked, onUnread).catch(() => onUnread([entry.name]));
  return picked;
}

/**
 * @param {FileSystemEntry} entry
 * @param {string[]} above
 * @param {Picked[]} picked
 * @param {(names: string[]) => void} onUnread
 */
async function collect(entry, above, picked, onUnread) {
  const names = [...above, entry.name];
  if (entry.isFile) {
    const of = /** @type {FileSystemFileEntry} */ (entry);
    picked.push({ names, file: await new Promise((resolve, reject) => of.file(resolve, reject)) });
    return;
  }
  picked.push({ names });
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  for (;;) {
    // Each call returns some entries, and none at the end.
    /** @type {FileSystemEntry[]} */
    const some = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    if (some.length === 0) return;
    for (const below of some)
      await collect(below, names, picked, onUnread).catch(() => onUnread([...names, below.name]));
  }
}
