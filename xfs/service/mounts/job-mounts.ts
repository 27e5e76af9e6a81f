import { join, resolve } from 'node:path'
import { encode } from 'cborg'
import type { MountRequest } from '../../../overlay/contract/index.ts'
import { KeyedMutex } from '../../../overlay/index.ts'
import { detach, findMount, requireSaved, startMountProcess, syncMount } from '../../mount/control/index.ts'
import { GRANT_HEADER } from './calls.ts'
import { recoveryDirectoryOf } from './journal-keeper.ts'

/** A job cannot retry as a person would, so it waits for longer before it gets an error. */
const JOB_TIMEOUT = '2min'

const directories = new KeyedMutex()

/** Starts a mount process that presents a job's grant. `dataDir` is the plugin's, inside the daemon's. */
export function mountForJob(
  dataDir: string,
  { member, grant, path, directory, isReadOnly, account, fence, isCovered }: MountRequest,
): Promise<void> {
  return directories.run(directory, async () => {
    if ((await findMount(directory)) && (await syncMount(directory))) return
    const flags = ['--timeout', JOB_TIMEOUT, ...(isReadOnly ? ['--read-only'] : [])]
    const args = [
      '--data',
      resolve(dataDir, '../..'),
      'fs',
      'mount',
      ...flags,
      `${grant.volume}:${path}`,
      resolve(directory),
    ]
    const headers = { [GRANT_HEADER]: Buffer.from(encode({ member, grant })).toString('base64') }
    const recoveryDirectory = recoveryDirectoryOf(dataDir)
    await startMountProcess(
      args,
      { headers, account, fence, isCovered, recoveryDirectory },
      join(dataDir, 'mounts.log'),
    )
  })
}

export function releaseJobMount(dataDir: string, directory: string, machine: string): Promise<void> {
  return directories.run(directory, async () => {
    const mount = await findMount(directory)
    if (!mount) return
    try {
      if (mount.isReadOnly) return
      const status = await syncMount(mount.directory)
      const unsaved = status?.unsaved && `${status.unsaved}; look in ${recoveryDirectoryOf(dataDir)}`
      requireSaved(`${mount.volume}:${mount.path} on ${machine}`, status && unsaved ? { ...status, unsaved } : status)
    } finally {
      await detach(mount.directory, { isLazy: true })
    }
  })
}
