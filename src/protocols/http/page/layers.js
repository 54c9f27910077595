// @ts-check
/**
 * Lets the browser's Back close a dialog, as people expect on a phone. An open dialog has an entry
 * in the history, with the address of the page. The entry stays if a button closes the dialog,
 * because a step back takes a while, and could undo what the user does next. Back then skips it.
 */

/** The open dialogs, the uppermost last. @type {HTMLDialogElement[]} */
let layers = [];
/** The address, while the current entry of the history is one for dialogs. */
let guarded = history.state?.isLayer === true ? location.href : undefined;

function guard() {
  if (history.state?.isLayer !== true) history.pushState({ isLayer: true }, '');
  guarded = location.href;
}

/**
 * Opens a modal dialog that Back closes.
 * @param {HTMLDialogElement} dialog
 */
export function openLayer(dialog) {
  layers = [...layers.filter((each) => each.open && each !== dialog), dialog];
  dialog.showModal();
  guard();
}

addEventListener('popstate', () => {
  const isLayer = history.state?.isLayer === true;
  const isBack = !isLayer && guarded === location.href;
  guarded = isLayer ? location.href : undefined;
  layers = layers.filter((each) => each.open);
  if (!isBack) {
    // The dialogs are about another folder.
    for (const dialog of layers) dialog.close();
  } else if (layers.length === 0) {
    history.back();
  } else {
    layers.pop()?.close();
    if (layers.length > 0) guard();
  }
});
