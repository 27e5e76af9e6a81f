import { hash, randomBytes } from 'node:crypto'
import { RoostError, shape, type KeyedVolumeGrant, type VolumeGrant } from '../../overlay/index.ts'
import { SECRETS_INPUT, VOLUMES_COUNT_MAX } from '../protocol/index.ts'

/** Everything that a job needs but that must stay out of its description. It travels as the input `SECRETS_INPUT`. */
export interface JobSecrets {
  /** Environment variables for the job's units. */
  readonly variables: Readonly<Record<string, string>>
  /** The login for the registry of the job's image. Only the daemon uses it. */
  readonly registry?: RegistryLogin | undefined
  /** The keys of the job's encrypted volumes, in base64. */
  readonly volumeKeys?: Readonly<Record<string, string>> | undefined
}

export interface RegistryLogin {
  /** As in Docker, the name `<token>` means that the password is an OAuth refresh token. */
  readonly username: string
  readonly password: string
}

/** The limit on a job's encoded secrets. It leaves room for arguments within Linux's usual `ARG_MAX` of 2 MiB. */
export const SECRETS_BYTES_MAX = 512 * 1024
/** The limit on one value. Linux allows 128 KiB for a variable, including its name. */
const VALUE_BYTES_MAX = 120 * 1024
const PADDING_BYTES = 256

const text = shape.text(VALUE_BYTES_MAX)
const secretsShape = shape.record({
  variables: shape.table(text, { countMax: SECRETS_BYTES_MAX, keyCharsMax: VALUE_BYTES_MAX }),
  registry: shape.optional(shape.record({ username: text, password: text })),
  volumeKeys: shape.optional(shape.table(shape.text(44), { countMax: VOLUMES_COUNT_MAX, keyCharsMax: 64 })),
})

/**
 * Encodes secrets as JSON. The job's log records the hash and size of the result, so a random salt prevents guessing,
 * and padding hides the exact length. Throws `JOB_MALFORMED` if a value cannot be passed to a process.
 */
export function encodeSecrets(secrets: JobSecrets): Uint8Array<ArrayBuffer> {
  requireValid(secrets)
  const json = Buffer.from(JSON.stringify({ salt: randomBytes(32).toString('hex'), ...secrets }))
  if (json.length > SECRETS_BYTES_MAX)
    throw new RoostError('JOB_MALFORMED', `the secrets exceed ${SECRETS_BYTES_MAX} bytes in total`)
  const padded = Buffer.alloc(Math.ceil(json.length / PADDING_BYTES) * PADDING_BYTES, ' ')
  json.copy(padded)
  return padded
}

/** Parses encoded secrets. Throws `JOB_MALFORMED` without a cause, because a parser's error quotes its input. */
export function decodeSecrets(bytes: Uint8Array): JobSecrets {
  try {
    return requireValid(secretsShape(JSON.parse(new TextDecoder().decode(bytes)), 'secrets'))
  } catch {
    throw new RoostError('JOB_MALFORMED', "the job's secrets are not in the expected format")
  }
}

interface SecretsInput {
  readonly name: string
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly sha256: string
}

/** Returns the input that carries a job's secrets, or nothing if it has none. */
export function secretsInputs(secrets: JobSecrets): SecretsInput[] {
  if (Object.keys(secrets.variables).length === 0 && !secrets.registry && !secrets.volumeKeys) return []
  const bytes = encodeSecrets(secrets)
  return [{ name: SECRETS_INPUT, bytes, sha256: hash('sha256', bytes) }]
}

/** Takes the keys out of volume grants. The grants are signed and stay with the job, but the keys go when it ends. */
export function splitGrants(grants: readonly KeyedVolumeGrant[]): {
  readonly loans: readonly VolumeGrant[]
  readonly volumeKeys: JobSecrets['volumeKeys']
} {
  const keys = grants.flatMap(({ volume, key }) => (key ? [[volume, Buffer.from(key).toString('base64')]] : []))
  return {
    loans: grants.map(({ key: _key, ...grant }) => grant),
    volumeKeys: keys.length > 0 ? Object.fromEntries(keys) : undefined,
  }
}

export function volumeKeysOf({ volumeKeys = {} }: JobSecrets): ReadonlyMap<string, Uint8Array> {
  return new Map(Object.entries(volumeKeys).map(([name, key]) => [name, new Uint8Array(Buffer.from(key, 'base64'))]))
}

function requireValid(secrets: JobSecrets): JobSecrets {
  for (const [name, value] of Object.entries(secrets.variables)) {
    if (!/^(?!ROOST_)[A-Za-z_]\w*$/.test(name))
      throw new RoostError('JOB_MALFORMED', 'the name of a secret must be a variable name without the prefix `ROOST_`')
    if (value.includes('\0') || Buffer.byteLength(value) > VALUE_BYTES_MAX)
      throw new RoostError('JOB_MALFORMED', `secret ${name} must have at most ${VALUE_BYTES_MAX} bytes and no NUL`)
  }
  return secrets
}
