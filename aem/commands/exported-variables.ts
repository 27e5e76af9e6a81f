import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createFileAtomic, makePrivateDirectory } from '../../lib/common/disk/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError } from '../../overlay/index.ts'
import { DiskCipher } from '../secrets/index.ts'
import { readHistory, writeHistory } from './history.ts'

/**
 * A batch script gets its submitter's variables as secrets, which the grid never returns. So that a rerun has the same
 * parameters, the submitter's history keeps them, encrypted with a key outside that directory.
 */

type Context = Pick<CommandContext, 'stateDir' | 'output'>
type Variables = Readonly<Record<string, string>>

const KEY_NAME = 'history.key'
const KEY_BYTES = 32

/** Stores the variables that a job has inherited. A failure is only a warning, because the job exists already. */
export async function rememberExported(context: Context, id: string, variables: Variables = {}): Promise<void> {
  const { stateDir, output } = context
  if (stateDir === undefined || Object.keys(variables).length === 0) return
  // A job's children cannot be rerun, and a repeated submission with a key must not replace the first one's values.
  if (process.env['ROOST_SUBMITS_AS'] || readHistory(context, `${id}.exported`) !== undefined) return
  try {
    const keyFile = join(stateDir, KEY_NAME)
    if (!existsSync(keyFile)) {
      await makePrivateDirectory(stateDir)
      await createFileAtomic(keyFile, randomBytes(KEY_BYTES), { mode: 0o600 })
    }
    const encrypted = cipherIn(stateDir).encrypt(Buffer.from(JSON.stringify(variables)))
    writeHistory(context, `${id}.exported`, encrypted.toString('base64'))
  } catch (thrown) {
    output.progress(`cannot keep the job's variables for a rerun: ${asRoostError(thrown).message}`, 'warning')
  }
}

/** Returns the variables that a job has inherited, if it was submitted here. */
export function recallExported(context: Context, id: string): Variables | undefined {
  const stored = readHistory(context, `${id}.exported`)
  if (context.stateDir === undefined || typeof stored !== 'string') return undefined
  try {
    return JSON.parse(cipherIn(context.stateDir).decrypt(Buffer.from(stored, 'base64')).toString()) as Variables
  } catch (thrown) {
    context.output.progress(`cannot read the original job's variables: ${asRoostError(thrown).message}`, 'warning')
    return undefined
  }
}

function cipherIn(stateDir: string): DiskCipher {
  return new DiskCipher({ sign: () => readFileSync(join(stateDir, KEY_NAME)) })
}
