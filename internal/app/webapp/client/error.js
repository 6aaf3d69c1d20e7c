// The error that the package reports, with a code that programs can test.

/** @import { ErrorCode } from "./index.js" */

export class ClientError extends Error {
  name = "ClientError";

  /**
   * @param {ErrorCode} code
   * @param {string} message
   * @param {ErrorOptions} [options]
   */
  constructor(code, message, options) {
    super(message, options);
    this.code = code;
  }
}

/**
 * Gives a code to an error that has none.
 * @param {ErrorCode} code
 * @param {unknown} cause
 * @returns {ClientError}
 */
export function withCode(code, cause) {
  if (cause instanceof ClientError) return cause;
  return new ClientError(code, cause instanceof Error ? cause.message : String(cause), { cause });
}
