import { existsSync, globSync, lstatSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import { listVolumeKeys } from '../../../client/index.ts'
import { siblingsOf, stateDirOf } from '../../../config/index.ts'
import { configDirectoryPath, contextDataRoots, hasGrid, homeDataRoots, shortHostName } from '../../../data/index.ts'
import { membershipsOf } from '../../../keys/index.ts'
import * as services from '../../../service/index.ts'
import type { Installation, LocalProcess, SetupChange } from '../../../service/index.ts'
import type { Flags } from '../../action.ts'
import type { Session } from '../../session.ts'
import { findSetupTarget } from '../setup.ts'
import { findOtherMachine } from '../shared-home.ts'
import { findOwnDaemons, type OwnDaemon } from './daemons.ts'

export interface Removal {
  readonly daemons: readonly OwnDaemon[]
  readonly setup: readonly SetupChange[]
  /** The files and directories to delete, with the program last. */
  readonly paths: readonly string[]
  /** The paths among them that this command needs in order to be repeated. */
  readonly program: readonly string[]
  readonly kept: readonly { readonly path: string; readonly reason: string }[]
}

const PROGRAM_ADVICE: Readonly<Record<string, string>> = {
  debian: 'remove the package with `sudo apt purge roost`',
  npm: 'remove the package with `npm uninstall roost-grid`',
  checkout: 'it is a checkout',
}

/** Decides what `roost uninstall` removes, and what it keeps and why. It changes nothing. */
export async function planRemoval(session: Session, flags: Flags): Promise<Removal> {
  const { env, entry } = session.host
  const installation = services.findInstallation(entry)
  const processes = services.listProcesses()
  const { usual } = homeDataRoots(env)
  const firstMachine = await findOtherMachine(usual, env)
  const daemons = (await findOwnDaemons(session, processes)).filter(
    ({ dataDir }) => dataDir !== usual || firstMachine === undefined,
  )
  const sharers = [...new Set([hasGrid(usual) ? (firstMachine ?? []) : [], findSharers(installation, session)].flat())]
  const shared = sharers.length > 0 ? `this home is shared with ${sharers.join(', ')}` : undefined
  const paths: string[] = []
  const kept: { path: string; reason: string }[] = []
  const decide = (candidates: readonly string[], reason: string | undefined | false): void => {
    for (const path of new Set(candidates.filter(existsSync)))
      if (reason) kept.push({ path, reason })
      else paths.push(path)
  }

  const unasked = !flags['deleteData'] && 'it is your data; --delete-data deletes it'
  const { own, common, chosen } = await findData(session, daemons)
  const joined = daemons.find(({ dataDir }) => hasGrid(dataDir))
  if (joined && !unasked)
    throw new RoostError('CONFLICT', `the node in ${joined.dataDir} is still in a grid, which may need its data`, {
      hint: 'run `roost leave` first, in each context',
    })
  // A stopped node with a data directory of its own shows only in the user's certificates.
  for (const directory of (shared ?? unasked) ? [] : common)
    if ((await membershipsOf({ directory })).length > 0)
      throw new RoostError('CONFLICT', `you are still in a grid, and ${directory} has your only key for it`, {
        hint: `run \`roost leave\` first, with the node's --data; if that node is gone, delete ${join(directory, 'certificates')}`,
      })
  decide(own, unasked)
  decide(common, shared ?? unasked)
  await requireNoVolumeKeys([...common, (await session.settings()).userDir], paths)
  decide(chosen, 'you chose this directory, so it may hold other files; delete it yourself')
  const cache =
    env['XDG_CACHE_HOME'] && isAbsolute(env['XDG_CACHE_HOME'])
      ? env['XDG_CACHE_HOME']
      : join(env['HOME'] ?? '/', '.cache')
  decide([join(cache, 'roost')], shared)
  const ledger = await siblingsOf(join(contextDataRoots(env)[1], 'any'), env)
  decide(ledger ? [ledger.directory].filter(isMine) : [], undefined)

  // This is the compile cache of roost.ts.
  decide([join(env['TMPDIR'] || '/tmp', `roost-code-${process.getuid?.()}`)].filter(isMine), undefined)

  const isForeign = process.getuid?.() !== 0 && !isMine(installation.home)
  const advice =
    PROGRAM_ADVICE[installation.kind] ??
    (isForeign ? 'it belongs to another user, who can remove it with `roost uninstall`' : undefined)
  const isInHome = installation.home.startsWith(`${env['HOME']}/`) || installation.kind === 'deploy'
  if (advice) decide([installation.home], advice)
  else decide(services.filesOf(installation), isInHome && shared)
  if (shared && installation.kind === 'deploy')
    decide([services.findVersionRecords(installation.versions).own], undefined)

  const setup = services.planSetupRemoval(await findSetupTarget(session, {}))
  const reasonToKeep = ({ part }: SetupChange): string | undefined => {
    if (flags['keepSetup']) return 'you gave --keep-setup'
    if (part === 'apparmor' && installation.kind === 'debian') return advice
    const isShared = Object.hasOwn(services.SHARED_FILES, part) || (part === 'apparmor' && advice !== undefined)
    return isShared && hasOtherDaemons(daemons, processes) ? 'another daemon on this machine uses it' : undefined
  }
  for (const change of setup.filter(reasonToKeep)) kept.push({ path: change.path, reason: reasonToKeep(change) ?? '' })
  const program = services.programFilesOf(installation).filter((path) => paths.includes(path))
  return { daemons, setup: setup.filter((change) => !reasonToKeep(change)), paths, program, kept }
}

/** Throws `CONFLICT` if deleting `paths` would delete keys of encrypted volumes, which the grid has no copy of. */
export async function requireNoVolumeKeys(userDirs: readonly string[], paths: readonly string[]): Promise<void> {
  for (const userDir of userDirs) {
    if (!paths.some((path) => `${userDir}/`.startsWith(`${path}/`))) continue
    const { directory, volumes } = await listVolumeKeys(userDir)
    if (volumes.length > 0)
      throw new RoostError(
        'CONFLICT',
        `this would delete what may be the only keys of encrypted volumes: ${volumes.join(', ')}`,
        {
          data: { volumes },
          hint: `move ${directory} to a safe place, or delete it, and repeat this command; \`roost fs key VOLUME --take <FILE\` imports a key again`,
        },
      )
  }
}

/** Sorts the user's directories: this machine's alone, those of all machines with this home, and unusual ones. */
async function findData(
  session: Session,
  daemons: readonly OwnDaemon[],
): Promise<Record<'own' | 'common' | 'chosen', string[]>> {
  const { env } = session.host
  const { usual, hosts } = homeDataRoots(env)
  const [first, contexts] = contextDataRoots(env)
  const config = configDirectoryPath(undefined, {
    env: { ...env, ROOST_CONFIG_DIR: undefined },
    uid: process.getuid?.(),
  })
  const dataDirs = daemons.map(({ dataDir }) => dataDir)
  const own = [...(dataDirs.includes(first) ? [first] : []), contexts]
  const common = [usual, hosts, config, stateDirOf(env, undefined)].filter((path) => !own.includes(path))
  const used = [...dataDirs, (await session.settings()).userDir]
  // Root's directory without a home, /var/lib/roost, is often the home of another account.
  return {
    own: own.filter(isMine),
    common: common.filter(isMine),
    chosen: used.filter((path) => ![...own, ...common].some((root) => root === path || root === dirname(path))),
  }
}

/** Names the further machines that keep a node or run a deployed version in this home. */
function findSharers(installation: Installation, { host }: Session): string[] {
  const { hosts } = homeDataRoots(host.env)
  // A machine's further contexts are in HOST-contexts.
  const certificates = globSync(['*/vo/node.crt', '*-contexts/*/vo/node.crt'], { cwd: hosts })
  const nodes = certificates.map((path) => path.replace(/(-contexts)?\/.*/, ''))
  const deployed = installation.kind === 'deploy' ? services.findVersionRecords(installation.versions).others : []
  return [...nodes, ...deployed].filter((name) => name !== shortHostName())
}

function hasOtherDaemons(daemons: readonly OwnDaemon[], processes: readonly LocalProcess[]): boolean {
  return processes.some((one) => services.isDaemon(one) && !daemons.some(({ status }) => status?.pid === one.pid))
}

function isMine(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.uid === process.getuid?.()
}
