import { resolve } from 'node:path'
import { parseTicket, RoostError } from '../../../overlay/index.ts'
import { ProgressLine, sizeText, timeText } from '../../../lib/terminal/index.ts'
import {
  createBackup,
  markRestored,
  readArchive,
  resetIdentity,
  restoreBackup,
  type BackupOptions,
  type Manifest,
} from '../../backup/index.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'
import { join } from './join.ts'
import { ownDaemonStatus } from './own-daemon.ts'

/** Implements `roost node backup`. */
export async function backup(session: Session, [destination = '.']: readonly string[], flags: Flags): Promise<void> {
  if (destination === '-' || destination === '')
    throw new RoostError('USAGE', 'a backup needs a file, so that it can be verified', {
      hint: 'name a file or a directory',
    })
  const { name } = await session.settings()
  const made = await withOptions(session, flags, (options) =>
    createBackup(destination, { ...options, name, hasFiles: !flags['skipFiles'] }),
  )
  session.output.document(made)
  session.output.line(`saved ${contentsOf(made)} to ${made.file} (${sizeText(made.bytes)}, verified)`)
  session.output.progress('the file holds private keys and is not encrypted; keep it safe, away from this machine')
}

/** Implements `roost node restore`. */
export async function restore(session: Session, [file]: readonly string[], flags: Flags): Promise<void> {
  const { output, signal } = session
  if ((file === undefined) !== (flags['inPlace'] === true))
    throw new RoostError('USAGE', 'give either a backup file or --in-place')
  const { dataDir } = await layoutOf(session)
  if (file === undefined) {
    await markRestored(dataDir)
    output.document({ dataDir, isNodeRestored: true })
    return output.line(`marked ${dataDir} as restored; start the node with \`roost up --detach\``)
  }
  if (flags['check']) {
    const manifest = await readArchive(file, { signal })
    output.document(manifest)
    return output.line(`${file} is intact: ${contentsOf(manifest)}, saved ${timeText(manifest.createdAtMs)}`)
  }
  const restored = await withOptions(session, flags, (options) => restoreBackup(file, options))
  const node = restored.isNodeRestored ? restored.node : undefined
  output.document({ ...restored, dataDir })
  output.line(`restored ${node ? contentsOf(restored) : 'your keys'} from ${timeText(restored.createdAtMs)}`)
  for (const path of restored.setAside) output.line(`what was there before is now in ${path}`)
  if (node) {
    if (!restored.flags)
      output.progress('this backup is too old to hold flags such as --listen and --port; give them again', 'warning')
    output.progress('make sure that the original is off, then run `roost up --detach` and `roost doctor`')
  } else if (await ownDaemonStatus(dataDir, signal))
    output.progress('if the daemon has been started since the keys were lost, restart it')
}

/** Implements `roost node reset-identity`. */
export async function resetNodeIdentity(
  session: Session,
  [ticket]: readonly string[],
  { force, ...flags }: Flags,
): Promise<void> {
  const { output } = session
  if (ticket !== undefined) parseTicket(ticket)
  else if (flags['name'] !== undefined)
    throw new RoostError('USAGE', '--name needs a ticket', { hint: 'get one with `roost invite` on another machine' })
  const setAside = await resetIdentity(await layoutOf(session), force === true)
  for (const path of setAside)
    output.progress(
      `the original's keys and state are now in ${path}; delete it if the original still has them`,
      'warning',
    )
  if (ticket !== undefined) return join(session, [ticket], flags)
  output.document({ setAside })
  output.line(
    'this machine has no identity now; run `roost invite` on another machine, and `roost join TICKET --name NAME` here',
  )
}

/** Returns the user's own directories. Unlike other commands, these use a dev grid only if it was selected. */
async function layoutOf(session: Session): Promise<Pick<BackupOptions, 'dataDir' | 'userDir' | 'plugins'>> {
  const { dataDir, userDir } = await (session.host.env['ROOST_DEV_DIR'] ? session.location() : session.settings())
  const plugins = await Promise.all(Object.values(session.host.builtInPlugins).map((load) => load()))
  return { dataDir: resolve(dataDir), userDir: resolve(userDir), plugins }
}

async function withOptions<Result>(
  session: Session,
  flags: Flags,
  run: (options: BackupOptions) => Promise<Result>,
): Promise<Result> {
  const { output, signal } = session
  let bytes = 0
  const line = new ProgressLine(output)
  try {
    return await run({
      ...(await layoutOf(session)),
      signal,
      isUserOnly: flags['userOnly'] === true,
      isForced: flags['force'] === true,
      warn: (text) => output.progress(text, 'warning'),
      onBytes: (count) => {
        bytes += count
        line.update(() => `${sizeText(bytes)} copied`)
      },
    })
  } finally {
    line.end()
  }
}

function contentsOf({ node, user }: Manifest): string {
  return [
    node && `node ${node.name} of the grid ${node.grid}${node.hasFiles ? '' : ' (without file data)'}`,
    user && 'your keys',
  ]
    .filter(Boolean)
    .join(' and ')
}
