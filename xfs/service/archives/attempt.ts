import { Failures } from '../../copy/index.ts'
import type { TransferRecord } from '../transfers/index.ts'
import { ArchiveSite } from './archive-site.ts'
import type { ArchivesDependencies } from './archives.ts'
import { Archiving } from './archiving.ts'
import { Recalling } from './recalling.ts'
import type { Archive } from './settings.ts'
import type { ArchiveState } from './state.ts'
import { ObjectSession } from './stored-objects.ts'

/** Makes one attempt at a transfer to or from an archive, and counts its progress in the record. */
export async function attempt(
  record: TransferRecord,
  { archive, state }: { readonly archive: Archive; readonly state: ArchiveState },
  { host, volumes, reader, writer, stores }: ArchivesDependencies,
  stopping: AbortSignal,
): Promise<void> {
  const { id: transfer, member, from, to, frees = false, wanted = [] } = record
  const { volume: name, path } = [from, to].find((location) => 'volume' in location)!
  const volume = new ObjectSession(volumes.of(name), { id: member, bypassesBranch: true }, host)
  const { id: volumeId, keyId } = await volume.info()
  const failures = new Failures()
  // Ending the signal also releases the objects of uploads that were never registered.
  const ending = new AbortController()
  const signal = AbortSignal.any([stopping, ending.signal])
  const isVerifying = record.task === 'archive'
  await using site = await ArchiveSite.open({ archive, state, isVerifying, transfer, volumeId, log: host.log, signal })
  const run = {
    ...{ self: host.self, archive, site, volume, isEncrypted: keyId !== undefined, reader, writer, stores },
    ...{ done: record, failures, signal },
  }
  try {
    if (record.task === 'archive') await new Archiving(run, path, frees).run()
    else await new Recalling(run).run(wanted.map((file) => ({ ...file, key: Buffer.from(file.key, 'base64') })))
  } finally {
    ending.abort()
  }
  failures.requireNone({ keepsCode: true })
}
