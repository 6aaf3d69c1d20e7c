// The pictures of notifications and cards, and how many of them the history keeps.

/** @import { Request } from "./requests.js" */

/** @typedef {{type: string, data: string, width: number, height: number, original_width?: number, original_height?: number}} Picture */
/** @typedef {{picture?: Picture, pictureKey?: string}} KeptPicture */

/** The pictures of one half of a computer's history together, in characters of base64. That is 100 of a notification's largest. */
export const MAX_PICTURE_CHARACTERS = 6_300_000;

/** @type {(value: any) => boolean} */
const isLength = (value) => Number.isSafeInteger(value) && value > 0;

/**
 * Other types, such as SVG, can move or depend on the theme.
 * @param {any} value
 * @returns {value is Picture}
 */
export const isPicture = (value) =>
  ["image/jpeg", "image/png"].includes(value?.type) && typeof value.data === "string" && [value.width, value.height].every(isLength);

/** @type {(picture: unknown) => KeptPicture} The members with which an entry keeps a picture. */
export const keepPicture = (picture) => (isPicture(picture) ? { picture, pictureKey: crypto.randomUUID() } : {});

/** @type {(request: Request) => import("../cards/index.js").Block | undefined} A card that was refused may have any shape. */
export const pictureBlockOf = ({ card }) => (Array.isArray(card?.blocks) ? card.blocks.find((block) => block?.type === "picture") : undefined);
