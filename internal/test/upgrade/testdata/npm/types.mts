// This compiles only if a program that was typed against a release also fits today's declarations.

import type * as Old from "released";
import type * as Now from "current";

/** Turns methods into properties, because only their parameters are compared strictly. */
type Strict<T> = { [K in keyof T]: T[K] extends (...args: infer A) => infer R ? (...args: A) => R : T[K] };
type Fits<Given extends Wanted, Wanted> = Given;

// Error codes may be added, so the members that carry one are compared without it.
type ErrorHandler = { onError?: (error: Omit<Old.ClientError, "code">) => void };
type Options = Omit<Old.ClientOptions, "onError"> & ErrorHandler;

export type Checks = [
  Fits<keyof typeof Old, keyof typeof Now>,
  Fits<typeof Now, Omit<typeof Old, "Client" | "ClientError">>,
  Fits<typeof Now.Client, new (options: Options) => Strict<Old.Client>>,
  Fits<keyof Old.ClientOptions, keyof Now.ClientOptions>,
  Fits<ConstructorParameters<typeof Old.ClientError>, ConstructorParameters<typeof Now.ClientError>>,
  Fits<Old.ErrorCode, Now.ErrorCode & Now.ClientError["code"]>,
  Fits<Old.Status, Now.Status>,
  Fits<Old.Store, Strict<Now.Store>>,
  Fits<Now.Payload, Old.Payload>,
];
