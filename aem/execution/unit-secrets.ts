import { hash } from 'node:crypto'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { TimeSlice } from '../data/folders/index.ts'
import { hasVolumeKeys, withoutVolumeKeys, withVolumeKeys, type InputFile } from '../protocol/index.ts'
import {
  decodeSecrets,
  requireCipher,
  SECRETS_BYTES_MAX,
  volumeKeysOf,
  type DiskCipher,
  type JobSecrets,
} from '../secrets/index.ts'
import { removeMountKeys } from './mounts/index.ts'
import { mergedDirectoriesIn } from './results/index.ts'
import { INPUTS_TIMEOUT_MS, type FetchInput } from './staging/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import type { Unit } from './unit.ts'

/** The encrypted copy in a unit's directory. It is outside the sandbox, and so in no checkpoint or result. */
const SECRETS_FILE = 'secrets'
/** The copy for a batch host (batch/masked-secrets.ts). */
export const MASKED_SECRETS_FILE = 'masked-secrets'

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

/** Gives a unit's grants the keys among its secrets. They stay in its directory until `removeSecrets`. */
export async function addVolumeKeys(unit: Unit, directory: UnitDirectory): Promise<void> {
  if (!unit.secrets?.volumeKeys) return
  unit.order = withVolumeKeys(unit.order, volumeKeysOf(unit.secrets))
  await directory.rewriteOrder(unit.order)
}

/** Reads the copy that `fetchSecrets` stored. */
export function readSecrets(directory: UnitDirectory, cipher: DiskCipher | undefined): JobSecrets {
  return decodeSecrets(requireCipher(cipher).decrypt(readFileSync(join(directory.path, SECRETS_FILE))))
}

/** Deletes the secrets and volume keys in the directory of an ended unit, and in those of the elements merged into it. */
export async function removeSecrets(directory: UnitDirectory): Promise<void> {
  const order = directory.readOrder()?.order
  const hasKeys = order !== undefined && hasVolumeKeys(order)
  const files = [SECRETS_FILE, MASKED_SECRETS_FILE].map((name) => join(directory.path, name))
  if (!hasKeys && !files.some((file) => existsSync(file))) return
  // The unit's own files go last, because they show that the others remain to be done.
  const slice = new TimeSlice()
  for (const merged of mergedDirectoriesIn(directory)) {
    await removeSecrets(merged)
    if (slice.isOver) await slice.next()
  }
  if (hasKeys) {
    removeMountKeys(directory)
    await directory.rewriteOrder(withoutVolumeKeys(order))
  }
  for (const file of files) rmSync(file, { force: true })
}
