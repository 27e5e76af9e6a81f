/** Throws if a condition that only a bug can break is false. Browsers, which also run this folder, lack `node:assert`. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw Object.assign(new Error(message), { name: 'AssertionError' })
}
