// Bytes, and the part of protobuf that Skald's frames use: numbers and strings of bytes.

export const utf8 = (text) => new TextEncoder().encode(text);
export const text = (bytes) => new TextDecoder("utf-8", { fatal: true }).decode(bytes);
export const hex = (bytes) => Array.from(bytes, (b) => b.toString(16).padStart(2, "0")).join("");
export const unhex = (digits) => Uint8Array.from(digits.match(/../g), (pair) => parseInt(pair, 16));
export const random = (length) => crypto.getRandomValues(new Uint8Array(length));

export function join(...parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

const varint = (n) => (n < 128 ? [Number(n)] : [Number(BigInt(n) & 127n) | 128, ...varint(BigInt(n) >> 7n)]);

// encode makes a message from an object whose names are field numbers.
export function encode(fields) {
  return join(...Object.entries(fields).map(([n, value]) => {
    if (typeof value === "number" || typeof value === "bigint") return join(varint(n << 3), varint(value));
    const bytes = value instanceof Uint8Array ? value : encode(value);
    return join(varint((n << 3) | 2), varint(bytes.length), bytes);
  }));
}

// decode reads one level of a message. Of a repeated field it keeps the last value.
export const decode = (bytes) => Object.fromEntries(decodeAll(bytes));

// decodeAll reads one level of a message as pairs of field number and value.
export function decodeAll(bytes) {
  let at = 0;
  const take = (length) => {
    if (length > bytes.length - at) throw new Error("the frame is cut");
    return bytes.subarray(at, (at += length));
  };
  const number = () => {
    for (let n = 0, shift = 0; shift < 70; shift += 7) {
      const [b] = take(1);
      n += (b & 127) * 2 ** shift;
      if (b < 128) return n;
    }
    throw new Error("a number in the frame is too long");
  };
  const readers = { 0: number, 1: () => take(8), 2: () => take(number()), 5: () => take(4) };
  const fields = [];
  while (at < bytes.length) {
    const tag = number();
    if (!readers[tag & 7]) throw new Error("the frame is no protobuf");
    fields.push([tag >>> 3, readers[tag & 7]()]);
  }
  return fields;
}
