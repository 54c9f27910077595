// @ts-check
import { byId, bytes, dateOf, make, visible } from './dom.js';
import { openLayer } from './layers.js';
import { fileUrl } from './listing.js';
import { demand, messageOf } from './requests.js';
import { limitSilence, Silence } from './silence.js';

/** @typedef {import('./listing.js').Entry} Entry */

/** A text is shown up to this length. */
const TEXT_BYTES_MAX = 256 * 1024;

/** The files among which the arrow keys go. @type {Entry[]} */
let files = [];
let at = 0;
/** Ends the request for a text. */
let loading = new AbortController();

/**
 * Shows a file, and lets the user go on to the others.
 * @param {Entry[]} all
 * @param {Entry} entry
 */
export function preview(all, entry) {
  files = all.filter(({ type, kept }) => type === 'file' && kept !== false);
  at = Math.max(
    0,
    files.findIndex((file) => file.path === entry.path && file.at === entry.at),
  );
  openLayer(byId('preview', HTMLDialogElement));
  show();
}

/** @param {number} step */
function go(step) {
  if (files[at + step] === undefined) return;
  at += step;
  show();
}

async function show() {
  const entry = files[at];
  if (entry === undefined) return;
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  const { name, size, mtime } = entry;
  const url = fileUrl(entry);
  const age = entry.at === undefined ? '' : `, of ${dateOf(mtime)}`;
  byId('preview-title').textContent = visible(name);
  byId('preview-place').textContent = `${at + 1} of ${files.length}, ${bytes(size)}${age}`;
  byId('preview-save', HTMLAnchorElement).href = fileUrl(entry, 'download');
  byId('preview-open', HTMLAnchorElement).href = url;
  byId('preview-back', HTMLButtonElement).disabled = at === 0;
  byId('preview-next', HTMLButtonElement).disabled = at === files.length - 1;
  const content = byId('preview-content');
  content.replaceChildren(make('p', { class: 'note' }, 'Loading …'));
  try {
    const view = await viewOf(url, entry, signal);
    if (!signal.aborted) content.replaceChildren(view);
  } catch (error) {
    if (!signal.aborted) content.replaceChildren(make('p', {}, messageOf(error)));
  }
}

/**
 * The element for the type that the gateway tells.
 * @param {string} url
 * @param {Entry} entry
 * @param {AbortSignal} signal
 */
async function viewOf(url, { name, size }, signal) {
  const { headers } = await demand(url, { method: 'HEAD', signal });
  const type = headers.get('content-type') ?? '';
  const asText = () => textOf(url, size, signal);
  if (type.startsWith('image/')) return pictureOf(url, name);
  if (type === 'application/pdf') return make('iframe', { src: url, title: name });
  if (/^(video|audio)\//.test(type)) return await mediaOf(url, type, asText);
  return await asText();
}

/**
 * A picture shows while it arrives.
 * @param {string} url
 * @param {string} name
 */
function pictureOf(url, name) {
  const failed = 'The browser cannot show this picture. You can download it.';
  const picture = make('img', { src: url, alt: name });
  picture.addEventListener('error', () => picture.replaceWith(make('p', {}, failed)));
  return picture;
}

/**
 * A player, or a text if the browser cannot play the file. `.ts` may be a video or a program.
 * @param {string} url
 * @param {string} type
 * @param {() => Promise<HTMLElement>} asText
 * @returns {Promise<HTMLElement>}
 */
function mediaOf(url, type, asText) {
  const player = make(type.startsWith('video/') ? 'video' : 'audio', { src: url, controls: true });
  return new Promise((resolve, reject) => {
    const limit = limitSilence('read', () => reject(new Silence()));
    const end = (/** @type {HTMLElement | Promise<HTMLElement>} */ view) => {
      limit.done();
      resolve(view);
    };
    player.addEventListener('progress', limit.heard);
    player.addEventListener('loadedmetadata', () => end(player));
    player.addEventListener('error', () => end(asText()));
  });
}

/**
 * @param {string} url
 * @param {number} size
 * @param {AbortSignal} signal
 * @returns {Promise<HTMLElement>}
 */
async function textOf(url, size, signal) {
  const range = size > TEXT_BYTES_MAX ? { range: `bytes=0-${TEXT_BYTES_MAX - 1}` } : undefined;
  const response = await demand(url, { signal, ...(range && { headers: range }) });
  const text = new TextDecoder().decode(await response.arrayBuffer());
  if (text.includes('\0')) return make('p', {}, 'There is no preview for this type of file.');
  // It can be scrolled, so the keyboard must reach it.
  const pre = make('pre', { tabindex: '0', 'aria-label': 'Content' }, new Text(text));
  if (range === undefined) return pre;
  return make('div', {}, make('p', { class: 'note' }, `The first ${bytes(TEXT_BYTES_MAX)}:`), pre);
}

export function startPreview() {
  const dialog = byId('preview', HTMLDialogElement);
  byId('preview-back').addEventListener('click', () => go(-1));
  byId('preview-next').addEventListener('click', () => go(1));
  byId('preview-close').addEventListener('click', () => dialog.close());
  dialog.addEventListener('close', () => {
    loading.abort();
    // A player would go on.
    byId('preview-content').replaceChildren();
  });
  dialog.addEventListener('keydown', ({ key, target }) => {
    if (target instanceof HTMLMediaElement) return;
    if (key === 'ArrowLeft') go(-1);
    if (key === 'ArrowRight') go(1);
  });
}
