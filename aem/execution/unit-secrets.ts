import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import type { InputFile } from '../protocol/index.ts'
import { decodeSecrets, requireCipher, SECRETS_BYTES_MAX, type DiskCipher, type JobSecrets } from '../secrets/index.ts'
import { INPUTS_TIMEOUT_MS, type FetchInput } from './staging/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { Unit } from './unit.ts'

/** The encrypted copy in a unit's directory. It is outside the sandbox, and so in no checkpoint or result. */
const SECRETS_FILE = 'secrets'

/** Fetches and verifies a unit's secrets, and stores an encrypted copy for use after a daemon restart. */
export async function fetchSecrets(
  { order, preparation }: Unit,
  { input, directory }: { readonly input: InputFile; readonly directory: UnitDirectory },
  { fetchInput, cipher }: { readonly fetchInput: FetchInput; readonly cipher?: DiskCipher },
): Promise<JobSecrets> {
  const timeout = AbortSignal.timeout(INPUTS_TIMEOUT_MS)
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of await fetchInput(order, input.name, AbortSignal.any([preparation.signal, timeout]))) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > SECRETS_BYTES_MAX) break
    }
  } catch (cause) {
    throw timeout.aborted ? new RoostError('UNIT_FAILED', "timed out fetching the job's secrets", { cause }) : cause
  }
  if (hash('sha256', bytes) !== input.sha256)
    throw new RoostError('UNIT_FAILED', "the job's secrets differ from what was submitted")
  await writeFile(join(directory.path, SECRETS_FILE), requireCipher(cipher).encrypt(bytes), { mode: 0o600 })
  return decodeSecrets(bytes)
}

/** Reads the copy that `fetchSecrets` stored. */
export function readSecrets(directory: UnitDirectory, cipher: DiskCipher | undefined): JobSecrets {
  return decodeSecrets(requireCipher(cipher).decrypt(readFileSync(join(directory.path, SECRETS_FILE))))
}
