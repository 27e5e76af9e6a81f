import { existsSync, realpathSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { delimiter, join, resolve } from 'node:path'
import { readSystemFile, runProgram } from '../../../../lib/common/index.ts'
import { printableLine, timeText } from '../../../../lib/terminal/index.ts'
import { bytesText, RoostError } from '../../../../overlay/index.ts'
import type { Status, UpgradeCheck, UpgradeReport } from '../../../api/index.ts'
import { requireNotGuest } from '../../../data/index.ts'
import { findInstallation, findService, needsAppArmorProfile, versionIdOf } from '../../../service/index.ts'
import type { Flags } from '../../action.ts'
import { confirmChanges } from '../../confirm-changes.ts'
import { get, send } from '../../request.ts'
import { commandPrefix, type Session } from '../../session.ts'
import { restoreEnvironment } from '../deploy/index.ts'
import { refuseUnnamedDev } from '../own-daemon.ts'
import { findDestination } from './destination.ts'
import { buildText, OWN_PLATFORM } from './packages.ts'
import { LocalSwitch, readJournal, thisHost, type Journal } from './switch.ts'

type Offer = NonNullable<UpgradeReport['offer']>
type Package = Offer['packages'][number]

const HELP_MS = 60_000

/** `roost upgrade`: installs the build that an admin offers. It works with a daemon of any version that has offers. */
export async function upgrade(session: Session, _operands: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  await refuseUnnamedDev(session)
  const dataDir = resolve((await session.location()).dataDir)
  requireNotGuest(dataDir)
  if (await finishInterrupted(session, dataDir, flags)) return
  const daemon = { fetch: session.fetchAnyVersion }
  const check = await get<UpgradeCheck>(daemon, '/upgrade/check')
  const offer = availableOffer(session, check)
  if (!offer) return output.document({ ...check, isChanged: false })

  const installation = findInstallation(check.running.entry)
  const destination = findDestination({
    installation,
    service: findService(dataDir, session.host.env),
    prefix: flags['prefix']?.toString(),
    roost: commandPrefix(session.globals),
  })
  const chosen = choosePackage(offer, destination.format)
  output.line(`offer    ${buildText(offer)}, signed by ${printableLine(offer.by.name)}, ${timeText(offer.atMs)}`)
  output.line(`running  ${buildText(check.running)}`)
  if ('prefix' in destination) output.line(`install  in ${destination.prefix}, and restart the daemon; jobs stay here`)
  if (offer.protocolVersion !== check.running.protocolVersion)
    output.line('note     its protocol version differs, so it works only with machines that have upgraded too')
  if ('prefix' in destination && installation.kind !== 'deploy' && needsAppArmorProfile())
    output.line('note     roost moves, so run `roost service setup` once afterwards; it needs sudo')
  if (flags['dryRun']) return output.document({ ...check, isChanged: false })
  if (!('prefix' in destination))
    throw new RoostError('DENIED', `the package is downloaded and checked, but not installed: ${destination.reason}`, {
      hint: destination.steps(await download(session, chosen)),
    })

  await confirmChanges(session, flags)
  const { prefix } = destination
  const id = await unpack(session, { dataDir, prefix, chosen })
  // The download or the question may have taken long.
  const latest = await get<UpgradeReport>(daemon, '/upgrade')
  if (latest.state !== 'available' || latest.offer?.atMs !== offer.atMs)
    throw new RoostError('CONFLICT', 'the offer has just changed', { hint: 'run `roost upgrade` again' })
  const { pid, plugins } = await get<Status>(daemon, '/status')
  // Another command may have begun meanwhile.
  readJournal(dataDir)
  await switchTo(session, dataDir, {
    build: buildText(offer),
    prefix,
    id,
    previous: join(installation.home, 'roost'),
    environment: restoreEnvironment({
      dataDir,
      environ: readSystemFile(`/proc/${pid}/environ`),
      launch: readSystemFile(join(dataDir, 'launch.json')),
    }),
    plugins: plugins.flatMap(({ name, state }) => (state === 'running' ? name : [])),
  })
}

/** Deals with what an interrupted command has left. Returns whether that was all there is to do. */
async function finishInterrupted(session: Session, dataDir: string, flags: Flags): Promise<boolean> {
  const journal = readJournal(dataDir)
  if (!journal) return false
  const interrupted = new LocalSwitch(session, dataDir, journal)
  if ((await interrupted.running()) === 'previous') {
    await interrupted.close()
    return false
  }
  if (flags['dryRun'])
    throw new RoostError('CONFLICT', `the upgrade to ${journal.build} was interrupted`, {
      hint: 'finish it with `roost upgrade`',
    })
  session.output.progress(`finishing the interrupted upgrade to ${journal.build}`)
  await switchTo(session, dataDir, journal)
  return true
}

/** Returns the offer if it is an upgrade, and otherwise says why there is nothing to do. */
function availableOffer({ output }: Session, check: UpgradeCheck): Offer | undefined {
  const { state, problem, offer, running, peers, isAlone } = check
  if (peers.length === 0 && !isAlone)
    output.progress('warning: no other machine answered, so the offer or its signer may have changed', 'warning')
  if (state === 'invalid')
    throw new RoostError('DENIED', `the offer of ${offer?.version} is no longer valid: ${problem}`, {
      hint: 'ask an admin to run `roost upgrade offer` again',
    })
  if (state === 'available') return offer
  const reason = offer ? `the offer of ${buildText(offer)} is no upgrade` : 'no build is offered'
  output.line(`this machine runs ${buildText(running)}, and ${reason}`)
  return undefined
}

function choosePackage({ packages, version, by }: Offer, format: string): Package {
  const chosen = packages.find((one) => one.platform === OWN_PLATFORM && one.format === format)
  if (chosen) return chosen
  const offered = packages.map((one) => `${one.format} for ${one.platform}`).join(', ')
  throw new RoostError('CONFLICT', `the offer of ${version} has no ${format} for ${OWN_PLATFORM}, only ${offered}`, {
    hint: `ask ${printableLine(by.name)} to offer it again with that package too`,
  })
}

async function download({ output, fetchAnyVersion }: Session, { sha256, bytes, isStored }: Package): Promise<string> {
  if (!isStored) output.progress(`downloading ${bytesText(bytes)}`)
  return (await send<{ file: string }>({ fetch: fetchAnyVersion }, 'POST', '/upgrade/download', { sha256 })).file
}

/** Unpacks a tarball beside the running version, and returns the name of its directory. */
async function unpack(
  session: Session,
  { dataDir, prefix, chosen }: { readonly dataDir: string; readonly prefix: string; readonly chosen: Package },
): Promise<string> {
  const bytes = await readFile(await download(session, chosen))
  const tarball = { id: versionIdOf(chosen.sha256), platform: chosen.platform, bytes }
  const host = thisHost(session, dataDir, prefix)
  session.output.progress('unpacking')
  try {
    if (!(await host.inspect([tarball])).installed.includes(tarball.id)) await host.install(tarball)
    const program = join(prefix, 'lib/roost-versions', tarball.id, 'roost')
    const { stdout, stderr } = await runProgram(program, ['upgrade', '--help'], { timeoutMs: HELP_MS })
    // A daemon that knows no trial would make a rollback unsafe.
    if (!stdout.includes('roost upgrade')) throw new Error(stderr.trim().split('\n')[0] || 'it has no `roost upgrade`')
  } catch (cause) {
    throw new RoostError('DAEMON_START_FAILED', `the new version cannot be used here: ${(cause as Error).message}`, {
      cause,
      hint: 'the daemon is unchanged; unless the disk is full, tell the admin',
    })
  }
  if (session.signal.aborted) throw new RoostError('CANCELLED', 'interrupted; the daemon is unchanged')
  return tarball.id
}

async function switchTo(session: Session, dataDir: string, journal: Journal): Promise<void> {
  const { output, host } = session
  const { prefix, build } = journal
  const change = new LocalSwitch(session, dataDir, journal)
  await change.run()
  output.document({ ...(await change.report()), isChanged: true })
  output.line(`upgraded to ${build}`)
  for (const warning of await thisHost(session, dataDir, prefix).tidy())
    output.progress(`warning: ${warning}`, 'warning')
  const command = join(prefix, 'bin/roost')
  const found = (host.env['PATH'] ?? '')
    .split(delimiter)
    .map((directory) => join(directory, 'roost'))
    .find(existsSync)
  if (found && realpathSync(found) !== realpathSync(command))
    output.progress(`warning: ${found} is not the new version; put ${join(prefix, 'bin')} first in PATH`, 'warning')
}
