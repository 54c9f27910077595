// @ts-check
/** An icon for each kind of entry. The kind of a file follows from the end of its name. */
import { make, shape } from './dom.js';

const SHEET = 'M5 2.5h6.5l4 4v11h-10.5zM11.5 2.5v4h4';

/** Outlines on a square of 20 units, and the endings of each kind. */
const KINDS = {
  directory: { d: 'M2 4.5h5.5l2 2h8.5v10h-16z', endings: '' },
  symlink: { d: 'M4 16.5v-3a5 5 0 0 1 5-5h7M12 4.5l4 4-4 4', endings: '' },
  special: { d: 'M10 3l7 7-7 7-7-7zM10 10h.01', endings: '' },
  file: { d: SHEET, endings: '' },
  text: { d: `${SHEET}M7.5 10.5h5.5M7.5 13.5h5.5`, endings: 'txt md rst log doc docx odt rtf tex epub' },
  pdf: { d: `${SHEET}M8.5 15v-6h2a1.7 1.7 0 0 1 0 3.4h-2`, endings: 'pdf' },
  table: {
    d: 'M2.5 4h15v12h-15zM2.5 8h15M2.5 12h15M8 4v12',
    endings: 'csv tsv xls xlsx ods parquet db sqlite',
  },
  image: {
    d: 'M2.5 4h15v12h-15zM2.5 14l4.5-5 4 4.5 2.5-2.5 4 4M13.5 7.5h.01',
    endings: 'png jpg jpeg gif webp avif svg bmp ico tif tiff heic',
  },
  video: { d: 'M2.5 4h15v12h-15zM8.5 7.5l4 2.5-4 2.5z', endings: 'mp4 m4v mkv webm mov avi mpg mpeg' },
  audio: {
    d: 'M8 14.5v-10l8-1.5v10M8 14.5a2 2 0 1 1-4 0 2 2 0 0 1 4 0M16 13a2 2 0 1 1-4 0 2 2 0 0 1 4 0',
    endings: 'mp3 m4a ogg opus flac wav aac',
  },
  archive: {
    d: 'M2.5 4h15v4h-15zM4 8v8.5h12v-8.5M8 11h4',
    endings: 'zip tar gz tgz bz2 xz zst 7z rar deb rpm iso',
  },
  code: {
    d: 'M6.5 6l-4 4 4 4M13.5 6l4 4-4 4M11 4.5l-2 11',
    endings: 'js mjs ts tsx jsx json yaml yml toml xml html css c h cc cpp go rs py rb java sh sql proto',
  },
};

/** @typedef {Pick<import('./listing.js').Entry, 'name' | 'type'>} Named */
/** @typedef {keyof typeof KINDS} Kind */

const KIND_OF_ENDING = new Map(
  Object.entries(KINDS).flatMap(([kind, { endings }]) =>
    (endings.match(/\S+/g) ?? []).map((ending) => [ending, /** @type {Kind} */ (kind)]),
  ),
);

/**
 * @param {Named} entry
 * @returns {Kind}
 */
function kindOf({ type, name }) {
  if (type === 'directory' || type === 'symlink') return type;
  if (type !== 'file') return 'special';
  return KIND_OF_ENDING.get(/\.([^.]+)$/.exec(name)?.[1]?.toLowerCase() ?? '') ?? 'file';
}

const outline = (/** @type {string} */ classes, /** @type {string} */ d) =>
  shape('svg', { class: classes, viewBox: '0 0 20 20', 'aria-hidden': 'true' }, shape('path', { d }));

/**
 * @param {Named} entry
 * @param {Node} name
 */
export function withIcon(entry, name) {
  const kind = kindOf(entry);
  return make('span', { class: 'named' }, outline(`kind ${kind}`, KINDS[kind].d), name);
}

const FOLDER = KINDS.directory.d;

/** Of buttons and tabs, by their `data-icon`. @type {Record<string, string>} */
const SIGNS = {
  folder: FOLDER,
  'new-folder': `${FOLDER}M10 9.5v4M8 11.5h4`,
  'upload-folder': `${FOLDER}M10 14v-4.5M8 11.3l2-2 2 2`,
  move: `${FOLDER}M7 11.5h5.5M10.7 9.5l2 2-2 2`,
  upload: 'M10 13v-9.5M6 7l4-4 4 4M3.5 13v3.5h13v-3.5',
  download: 'M10 3v9.5M6 9l4 4 4-4M3.5 13v3.5h13v-3.5',
  link: 'M8 12l4-4M9 5.5l1.3-1.3a3.5 3.5 0 0 1 5.5 5.5l-1.3 1.3M11 14.5l-1.3 1.3a3.5 3.5 0 0 1-5.5-5.5l1.3-1.3',
  clock: 'M17 10a7 7 0 1 1-14 0 7 7 0 0 1 14 0M10 6v4l2.5 2',
  undo: 'M7 4l-3.5 3.5 3.5 3.5M3.5 7.5h8.5a4.3 4.3 0 0 1 0 8.6h-4',
  rename: 'M3.5 16.5l.8-3.8 9.2-9.2 3 3-9.2 9.2zM11.5 5.5l3 3',
  delete: 'M3.5 5.5h13M8 5.5v-2h4v2M5 5.5l.8 11h8.4l.8-11M8.5 9v4.5M11.5 9v4.5',
  search: 'M14 9a5 5 0 1 1-10 0 5 5 0 0 1 10 0M12.7 12.7l4 4',
  more: 'M4 9.6v.8M4.4 9.6v.8M9.8 9.6v.8M10.2 9.6v.8M15.6 9.6v.8M16 9.6v.8',
  device: 'M6 2.5h8v15h-8zM9.3 15h1.4',
  people:
    'M10.5 6.5a2.8 2.8 0 1 1-5.6 0 2.8 2.8 0 0 1 5.6 0M2.5 16.5a5.2 4.7 0 0 1 10.4 0M13 4a2.8 2.8 0 0 1 0 5M15 12.3a4.7 4.7 0 0 1 2.5 4.2',
  clients: 'M4 4.5h12v8.5h-12zM2 16h16',
  usage: 'M16.8 12a7 7 0 1 1-8.8-8.8v8.8zM11 2.5a6.5 6.5 0 0 1 6.5 6.5h-6.5z',
  cluster: 'M3 3.5h14v5h-14zM3 11.5h14v5h-14zM6 6h.01M6 14h.01',
};

export function showSigns() {
  for (const element of document.querySelectorAll('[data-icon]')) {
    element.prepend(outline('sign', SIGNS[element.getAttribute('data-icon') ?? ''] ?? ''));
  }
}
