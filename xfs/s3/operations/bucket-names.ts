import { hash } from 'node:crypto'

const VOLUME_NAME = /^[a-z0-9]([a-z0-9-]{0,22}[a-z0-9])?$/
const LABEL = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/
const IP_ADDRESS = /^\d+(\.\d+){3}$/
const BUCKET_CHARS_MAX = 63

/**
 * Returns the name of a bucket's volume, or undefined if the bucket's name is invalid. A name that no volume can have
 * becomes a prefix and a hash. Existing buckets are found by this rule, so it must never change.
 */
export function volumeOfBucket(name: string): string | undefined {
  if (VOLUME_NAME.test(name)) return name
  if (name.length > BUCKET_CHARS_MAX || IP_ADDRESS.test(name)) return undefined
  if (!name.split('.').every((label) => LABEL.test(label))) return undefined
  return `${name.slice(0, 11).replaceAll('.', '-')}-${hash('sha256', name).slice(0, 12)}`
}
