// Draws a picture, and enlarges it on a tap. A picture always has a frame and a caption, because a
// screenshot could otherwise pass for the app's own text and buttons.

import { button, foreignText, h } from "../platform/dom.js";

/** @import { Picture } from "../record/pictures.js" */

/** @type {(picture: Picture, alt: string) => HTMLImageElement} Its size is known before it loads, so nothing moves. */
export const imageOf = ({ type, data, width, height }, alt) => h("img", { src: `data:${type};base64,${data}`, width, height, alt });

/** @type {(picture: Picture) => string} */
function captionOf({ width, height, original_width: originalWidth, original_height: originalHeight }) {
  if (!originalWidth || !originalHeight) return "Picture";
  const percent = Math.floor(100 * Math.min(width / originalWidth, height / originalHeight));
  return `Picture, scaled down to ${percent}%`;
}

/**
 * @param {{picture?: Picture, label?: string}} block The history drops old pictures, so it may have none.
 * @param {string} [caption]
 * @returns {HTMLElement} It gets the class "loaded" or "failed".
 */
export function drawPicture({ picture, label }, caption) {
  if (!picture) return h("p", { className: "picture failed" }, "The picture is no longer kept.");
  const image = imageOf(picture, "Enlarge the picture");
  image.style.setProperty("--width", `${picture.width}px`);
  const figure = h("figure", { className: "picture" },
    h("figcaption", {}, caption ?? captionOf(picture), ...(label ? [": ", foreignText(label)] : [])),
    h("button", { type: "button", onclick: (tap) => enlarge(picture, placeOf(tap, image)) }, image));
  image.onload = () => figure.classList.add("loaded");
  image.onerror = () => {
    figure.classList.add("failed");
    figure.replaceChildren("The picture cannot be shown.");
  };
  return figure;
}

/**
 * @param {MouseEvent} tap
 * @param {HTMLElement} image
 * @returns {{x: number, y: number}} Where the image was tapped, as shares of its sides.
 */
function placeOf({ clientX, clientY }, image) {
  const { left, top, width, height } = image.getBoundingClientRect();
  return { x: (clientX - left) / width, y: (clientY - top) / height };
}

/** @type {HTMLDialogElement | undefined} */
let viewer;

/** Closes an enlarged picture, so that it does not stay above another screen. */
export const closePicture = () => viewer?.close();

/**
 * Shows a picture at its full size. Each further tap switches between that and the whole picture.
 * @param {Picture} picture
 * @param {{x: number, y: number}} tapped It comes into the middle of the screen.
 */
function enlarge(picture, tapped) {
  const image = imageOf(picture, "The enlarged picture");
  const pane = h("div", { className: "pane", tabIndex: 0 }, image);
  /** @type {(place: {x: number, y: number}) => void} */
  const centre = ({ x, y }) => pane.scrollTo(x * pane.scrollWidth - pane.clientWidth / 2, y * pane.scrollHeight - pane.clientHeight / 2);
  image.onclick = (tap) => {
    const place = placeOf(tap, image);
    pane.classList.toggle("whole");
    centre(place);
  };
  const dialog = h("dialog", { className: "picture viewer", ariaLabel: "Picture", onclose: () => dialog.remove() },
    h("p", {}, captionOf(picture), button("Close", "small", closePicture)), pane);
  viewer = dialog;
  document.body.append(dialog);
  dialog.showModal();
  centre(tapped);
}
