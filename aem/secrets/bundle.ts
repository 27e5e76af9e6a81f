import { randomBytes } from 'node:crypto'
import { RoostError, shape } from '../../overlay/index.ts'

/** Everything that a job needs but that must stay out of its description. It travels as the input `SECRETS_INPUT`. */
export interface JobSecrets {
  /** Environment variables for the job's units. */
  readonly variables: Readonly<Record<string, string>>
  /** The login for the registry of the job's image. Only the daemon uses it. */
  readonly registry?: RegistryLogin | undefined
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

function requireValid(secrets: JobSecrets): JobSecrets {
  for (const [name, value] of Object.entries(secrets.variables)) {
    if (!/^(?!ROOST_)[A-Za-z_]\w*$/.test(name))
      throw new RoostError('JOB_MALFORMED', 'the name of a secret must be a variable name without the prefix `ROOST_`')
    if (value.includes('\0') || Buffer.byteLength(value) > VALUE_BYTES_MAX)
      throw new RoostError('JOB_MALFORMED', `secret ${name} must have at most ${VALUE_BYTES_MAX} bytes and no NUL`)
  }
  return secrets
}
