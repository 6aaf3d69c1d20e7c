// Checks JSON against a description. A member that the app would not draw must not be approved unseen.

/** @typedef {(value: any) => boolean} Shape */

/** @type {Shape} */
export const string = (value) => typeof value === "string";

/** @type {Shape} */
export const boolean = (value) => typeof value === "boolean";

/** @type {Shape} */
export const integer = (value) => Number.isSafeInteger(value);

/** @type {(item: Shape) => Shape} */
export const list = (item) => (value) => Array.isArray(value) && value.every(item);

/**
 * @param {Record<string, Shape>} members No others are allowed.
 * @param {string[]} required
 * @returns {Shape}
 */
export const object = (members, ...required) => (value) =>
  typeof value === "object" && value !== null && !Array.isArray(value) &&
  required.every((name) => Object.hasOwn(value, name)) &&
  Object.entries(value).every(([name, member]) => Object.hasOwn(members, name) && members[name](member));
