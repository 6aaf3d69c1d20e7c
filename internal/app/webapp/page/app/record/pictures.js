// The pictures of notifications and cards, and how many of them the history keeps.

/** @import { Entry } from "./record.js" */
/** @import { Request } from "./requests.js" */

/** @typedef {{type: string, data: string, width: number, height: number, original_width?: number, original_height?: number}} Picture */
/** @typedef {{picture?: Picture, pictureKey?: string}} KeptPicture */

/** The pictures of one computer's history together, in characters of base64. That is 100 of a notification's largest. */
export const MAX_PICTURE_CHARACTERS = 6_300_000;

/** @type {(value: any) => boolean} */
const isLength = (value) => Number.isSafeInteger(value) && value > 0;

/** @type {(value: any) => value is Picture} Other types, such as SVG, can move or depend on the theme. */
export const isPicture = (value) =>
  ["image/jpeg", "image/png"].includes(value?.type) && typeof value.data === "string" && [value.width, value.height].every(isLength);

/** @type {(picture: unknown) => KeptPicture} The members with which an entry keeps a picture. */
export const keepPicture = (picture) => (isPicture(picture) ? { picture, pictureKey: crypto.randomUUID() } : {});

/**
 * Pictures have a bound of their own, so that they never displace a text.
 * @param {Entry[]} log
 * @returns {Entry[]} Without its oldest pictures. Their entries keep the key, which says that there was one.
 */
export function withinPictureBound(log) {
  let excess = log.reduce((sum, { picture }) => sum + (picture?.data.length ?? 0), -MAX_PICTURE_CHARACTERS);
  return log.map((entry) => {
    if (excess <= 0 || !entry.picture) return entry;
    excess -= entry.picture.data.length;
    return { ...entry, picture: undefined };
  });
}

/** @type {(request: Request) => import("../cards/index.js").Block | undefined} A card that was refused may have any shape. */
export const pictureBlockOf = ({ card }) => (Array.isArray(card?.blocks) ? card.blocks.find((block) => block?.type === "picture") : undefined);
