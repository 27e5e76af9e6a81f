import { accessSync, constants } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runProgram } from '../../../../lib/common/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { stopDaemon } from '../../../client/index.ts'
import * as services from '../../../service/index.ts'
import type { LocalProcess } from '../../../service/index.ts'
import type { Flags } from '../../action.ts'
import { confirmChanges } from '../../confirm-changes.ts'
import type { Session } from '../../session.ts'
import { runningDaemon } from '../own-daemon.ts'
import { findOwnDaemons } from './daemons.ts'
import { planRemoval, type Removal } from './plan.ts'

/** How long a stopped daemon's helpers have to end. */
const HELPERS_MS = 10_000
const POLL_MS = 200

/** `roost uninstall`: shows what it removes, and deletes nothing that a job, a mount or another process still uses. */
export async function uninstall(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  if (flags['oldVersions']) return deleteOldVersions(session, flags)
  const { output } = session
  const removal = await planRemoval(session, flags)
  const { daemons, setup, paths, kept } = removal
  const stopped = daemons.filter(({ status }) => status).map(({ dataDir }) => dataDir)
  const units = daemons.flatMap(({ service }) => (service ? services.managerOf(service).paths(service) : []))
  const deleted = [...units, ...setup.map(({ path }) => path), ...paths]
  // A dry run shows the plan even if it cannot be carried out yet.
  if (!flags['dryRun']) requireRemovable(removal, session.host.env)
  for (const dataDir of stopped) output.line(`stop   the daemon of ${dataDir}`)
  for (const path of abbreviate(deleted)) output.line(`delete ${path}`)
  for (const line of abbreviate(kept.map(({ path, reason }) => `${path}: ${reason}`))) output.line(`keep   ${line}`)
  if (flags['dryRun']) requireRemovable(removal, session.host.env)
  const isChanged = stopped.length + deleted.length > 0 && !flags['dryRun']
  if (isChanged) {
    await confirmChanges(session, flags)
    await remove(removal)
  }
  output.document({ stopped, deleted, kept, isChanged })
  if (!flags['dryRun']) output.line(isChanged ? 'made these changes' : 'there is nothing to remove')
}

/** Shows the man pages of all commands as one pattern. */
function abbreviate(lines: readonly string[]): Set<string> {
  return new Set(lines.map((line) => line.replace(/\/man1\/roost-[^/]*\.1\.gz/, '/man1/roost-*.1.gz')))
}

function requireRemovable({ daemons, paths }: Removal, env: Session['host']['env']): void {
  for (const { dataDir, service, jobStartsMs } of daemons) {
    if (jobStartsMs.length > 0)
      throw new RoostError('CONFLICT', `jobs are still running in ${dataDir}`, {
        hint: 'with the daemon running, run `roost leave`, or `roost node pause --move-after 0` and wait for them to go',
      })
    if (service && !services.canManage(service))
      throw new RoostError('DENIED', `only root can remove the system service ${service.name}`, {
        hint: 'run `sudo roost service uninstall` first',
      })
  }
  const isOwnDaemon = ({ pid }: LocalProcess): boolean => daemons.some(({ status }) => status?.pid === pid)
  const user = findUsers(paths).find((one) =>
    services.isDaemon(one) ? !isOwnDaemon(one) : one.command.includes(' fs mount '),
  )
  if (user) throw inUse(user)
  const own = daemons.flatMap(({ service }) => (service ? services.managerOf(service).paths(service) : []))
  const other = services
    .readServiceFiles(env)
    .find(({ path, text }) => !own.includes(path) && paths.some((deleted) => text.includes(`${deleted}/`)))
  if (other)
    throw new RoostError('CONFLICT', `the service in ${other.path} still uses this installation`, {
      hint: 'run `roost service uninstall` first, with the --data or --run-as that it was installed with',
    })
  for (const path of paths)
    try {
      accessSync(dirname(path), constants.W_OK)
    } catch (cause) {
      throw new RoostError('DENIED', `you cannot delete ${path}`, {
        cause,
        hint: 'run `roost service uninstall` and `roost down`, and then have its owner run this command',
      })
    }
}

async function remove({ daemons, setup, paths, program }: Removal): Promise<void> {
  // This comes first, so that nothing has changed if sudo refuses.
  services.applySetup(setup)
  for (const { dataDir, service, fetch } of daemons) {
    if (await runningDaemon(dataDir)) await stopDaemon(fetch, '/shutdown')
    if (service) await services.removeService(service)
  }
  const deadlineMs = performance.now() + HELPERS_MS
  while (findUsers(paths).length > 0 && performance.now() < deadlineMs) await sleep(POLL_MS)
  const [user] = findUsers(paths)
  if (user) throw inUse(user)
  for (const path of paths) if (!program.includes(path)) await deleteTrees([path])
  // A single `rm` finishes even if this process is killed, so no half of the program is left.
  if (program.length > 0) await deleteTrees(program)
}

/** Lists the processes that use any of these directories, except this command and those that started it. */
function findUsers(paths: readonly string[]): LocalProcess[] {
  const processes = new Map(services.listProcesses().map((one) => [one.pid, one]))
  for (let own = processes.get(process.pid); own; own = processes.get(own.parent)) processes.delete(own.pid)
  return [...processes.values()].filter((one) => paths.some((path) => services.usesDirectory(one, path)))
}

function inUse({ pid, command }: LocalProcess): RoostError {
  return new RoostError('CONFLICT', `process ${pid} still uses roost's files: ${command}`, {
    hint: 'end it, for a mount with `roost fs unmount DIRECTORY`, and repeat this command',
  })
}

/** `roost uninstall --old-versions`, which `roost deploy` runs on each host. */
async function deleteOldVersions(session: Session, flags: Flags): Promise<void> {
  const { host, output } = session
  const installation = services.findInstallation(host.entry)
  if (installation.kind !== 'deploy')
    throw new RoostError('USAGE', `roost in ${installation.home} was not installed by \`roost deploy\``, {
      hint: 'only deployed machines keep old versions; there, run ~/.local/bin/roost',
    })
  const processes = services.listProcesses()
  const daemons = await findOwnDaemons(session, processes)
  const shims = processes.filter((one) => services.isShim(one) && one.uid === process.getuid?.())
  const starts = [...daemons.flatMap(({ jobStartsMs }) => jobStartsMs), ...shims.map(({ startedAtMs }) => startedAtMs)]
  const units = services.readServiceFiles(host.env)
  const { unused, record } = services.findOldVersions(installation.versions, {
    nowMs: Date.now(),
    oldestJobMs: Math.min(...starts),
    isReferenced: (id) =>
      processes.some((one) => services.usesDirectory(one, `roost-versions/${id}`)) ||
      units.some(({ text }) => text.includes(`roost-versions/${id}/`)),
  })
  for (const path of unused) output.line(`delete ${path}`)
  if (!flags['dryRun']) {
    if (unused.length > 0) await confirmChanges(session, flags)
    await record()
    for (const path of unused) await deleteTrees([path])
  }
  output.document({ deleted: unused, isChanged: unused.length > 0 && !flags['dryRun'] })
  if (unused.length === 0) output.line('there are no unused versions')
}

/** Deletes files or directories, without following links or entering other file systems. */
async function deleteTrees(paths: readonly string[]): Promise<void> {
  // Jobs and environments leave read-only directories. `rm` reports whatever this cannot fix.
  await runProgram(
    'find',
    [...paths, '-xdev', '-type', 'd', '!', '-perm', '-700', '-exec', 'chmod', 'u+rwx', '{}', ';'],
    {
      timeoutMs: Infinity,
      truncates: true,
    },
  )
  const args = [process.platform === 'linux' ? '--one-file-system' : '-x', '-rf', '--', ...paths]
  const { failure, stderr } = await runProgram('rm', args, { timeoutMs: Infinity, truncates: true })
  if (failure)
    throw new RoostError(
      'DIRECTORY_UNWRITABLE',
      `cannot delete ${paths[0]}: ${stderr.split('\n')[0] || `rm ${failure}`}`,
      {
        hint: 'unmount what is mounted there, or delete it as root, and repeat this command',
      },
    )
}
