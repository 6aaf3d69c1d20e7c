// The error that the package reports, with a code that programs can test.

import { RefusalError } from "../page/transport.js";

/** @import { ErrorCode, Refusal } from "./index.js" */

/**
 * @param {unknown} cause A RefusalError comes alone, or as the cause of a failed pairing's error.
 * @returns {Refusal | undefined}
 */
function refusalIn(cause) {
  const candidates = [cause, cause instanceof Error && cause.cause];
  return candidates.find((error) => error instanceof RefusalError)?.refusal;
}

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
    this.refusal = refusalIn(options?.cause);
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
