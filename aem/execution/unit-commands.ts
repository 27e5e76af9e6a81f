import { chmodSync, existsSync, mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import type { HostMount } from './isolation/index.ts'
import { quoted } from './system/index.ts'
import type { Unit } from './unit.ts'
import type { UnitDirectory } from './unit-directory.ts'

/** Gives a job with `children` the daemon's own `roost`, and Slurm's commands. */

/** Where an isolated unit sees the installation. */
const ISOLATED_PATH = '/run/roost-client'
const SLURM_COMMANDS = ['sbatch', 'squeue', 'sacct', 'scancel', 'sinfo', 'sacctmgr', 'sshare']
/** The parts of an installation that a unit sees. The rest of a checkout may be private. */
const COMMON_PARTS = ['package.json', 'node_modules', 'examples/workflows']
const BUILT_PARTS = [...COMMON_PARTS, 'dist']
const SOURCE_PARTS = [...COMMON_PARTS, 'roost.ts', 'aem', 'lib', 'node', 'overlay', 'plugins', 'xfs']

/** Returns the directory that comes first on the unit's PATH. A job with tasks has its `srun` there. */
export function commandsDirectoryOf({ peers }: UnitDirectory): string {
  return join(peers.directory, 'bin')
}

/**
 * Returns whether `roost` and the SDKs go through the unit's socket. A child that runs without isolation keeps its
 * owner's own daemon, and only Slurm's commands use the socket.
 */
export function redirectsRoost({ order, confinement }: Pick<Unit, 'order' | 'confinement'>): boolean {
  return !order.isChild || confinement !== undefined
}

/** Writes the commands. Call it after `supervise`, whose stand-ins it replaces. */
export function writeCommands(unit: Unit, directory: UnitDirectory): void {
  const { order, confinement } = unit
  const { root, entry } = findInstallation()
  const words = confinement
    ? [join(ISOLATED_PATH, 'bin/node'), join(ISOLATED_PATH, relative(root, entry))]
    : [process.execPath, entry]
  const bin = commandsDirectoryOf(directory)
  mkdirSync(bin, { recursive: true })
  chmodSync(bin, 0o755)
  for (const name of [
    ...(redirectsRoost(unit) ? ['roost'] : []),
    ...SLURM_COMMANDS,
    ...(order.tasks ? [] : ['scontrol']),
  ]) {
    const command = [...words, ...(name === 'roost' ? [] : ['slurm', name, '--'])].map(quoted).join(' ')
    const path = join(bin, name)
    rmSync(path, { force: true })
    writeFileSync(path, `#!/bin/sh\nROOST_SUBMITS_AS=${quoted(order.owner)} exec ${command} "$@"\n`)
    chmodSync(path, 0o755)
  }
}

/** Returns the read-only mounts that the commands need in an isolated unit. */
export function commandMounts(): HostMount[] {
  const { root, parts } = findInstallation()
  return [
    { source: process.execPath, path: join(ISOLATED_PATH, 'bin/node') },
    ...parts.map((name) => ({ source: join(root, name), path: join(ISOLATED_PATH, name) })),
  ].filter(({ source }) => existsSync(source))
}

function findInstallation(): { root: string; entry: string; parts: readonly string[] } {
  const entry = realpathSync(process.argv[1] ?? '')
  return basename(dirname(entry)) === 'dist'
    ? { entry, root: dirname(dirname(entry)), parts: BUILT_PARTS }
    : { entry, root: dirname(entry), parts: SOURCE_PARTS }
}
