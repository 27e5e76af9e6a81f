import { chmodSync, existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { runProgram } from '../../../lib/common/index.ts'
import { isExecutable } from '../system/index.ts'
import { isBelow, SYSTEM_PATHS, type HostMount, type Isolator } from './isolator.ts'
import { runTrial } from './trial.ts'

/**
 * Lets the machine's Apptainer work in an isolated unit, which gets no further device or privilege for it. Such a unit
 * has no /dev/fuse, so Apptainer must unpack images, as it does if it finds no squashfuse. It may not mount a new /proc
 * either, so containers must stay in the unit's PID namespace. Both are arranged with files, because Nextflow clears
 * the environment and Apptainer calls itself with options of its own.
 */

export type Apptainer =
  | { readonly kind: 'works'; readonly configFile: string; readonly fusePrograms: readonly string[] }
  | { readonly kind: 'fails'; readonly program: string; readonly problem: string }

const SETTINGS = ['allow setuid = no', 'allow pid ns = no']
const OVERRIDDEN_SETTING = /^\s*allow (setuid|pid ns)\s*=.*$/gm
const FUSE_PROGRAMS = ['squashfuse_ll', 'squashfuse']
/** Where Apptainer looks for programs after its own directories and the PATH. */
const STANDARD_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** The directory of the stand-in for an Apptainer that fails. It comes last on a unit's PATH. */
export const APPTAINER_STAND_IN_PATH = '/run/roost-apptainer'

/** The trial takes about a second on an idle machine. */
const TRIAL_MS = 30_000
/** Builds an empty image, and runs the system's shell in it with Nextflow's options. */
const TRIAL = `export HOME=/tmp TMPDIR=/tmp; program=$1; shift; mkdir empty && "$program" -s build image.sif empty &&
exec "$program" -s exec --no-home --pid "$@" image.sif /bin/sh -c 'echo contained'`

/** Tries the Apptainer on `path` in isolation, in a directory below `root`. Resolves to undefined if there is none. */
export async function probeApptainer(isolator: Isolator, root: string, path: string): Promise<Apptainer | undefined> {
  const [program] = programsOn(path, 'apptainer')
  if (program === undefined) return undefined
  const fails = (problem: string): Apptainer => ({ kind: 'fails', program, problem })
  if (!isVisible(program)) return fails(`${program} is outside the system's directories, such as /usr and /opt`)
  const { stdout } = await runProgram(program, ['buildcfg'], { timeoutMs: TRIAL_MS })
  const settingOf = (name: string): string => new RegExp(`^${name}=(.*)`, 'm').exec(stdout)?.[1] ?? ''
  const configFile = settingOf('APPTAINER_CONF_FILE')
  if (!existsSync(configFile)) return fails('`apptainer buildcfg` names no configuration file')
  const searched = `${settingOf('LIBEXECDIR')}/apptainer/bin:${dirname(program)}:${path}:${STANDARD_PATH}`
  const found = {
    kind: 'works',
    configFile: realpathSync(configFile),
    fusePrograms: FUSE_PROGRAMS.flatMap((name) => programsOn(searched, name)),
  } as const
  const binds = SYSTEM_PATHS.filter((one) => /^\/(usr|bin|lib|nix|gnu)/.test(one) && existsSync(one))
  const trial = await runTrial(isolator, root, (empty) => ({
    command: ['sh', '-c', TRIAL, 'trial', program, ...binds.map((one) => `--bind=${one}`)],
    hostMounts: writeApptainerFiles(found, dirname(empty)),
    timeoutMs: TRIAL_MS,
  }))
  return trial.stdout === 'contained\n' ? found : fails(trial.cause)
}

/** Writes the files that replace some of Apptainer's for one unit into `directory`, and returns their mounts. */
export function writeApptainerFiles(apptainer: Apptainer, directory: string): HostMount[] {
  const source = join(directory, 'apptainer-file')
  // The installation may have changed since the probe, and a missing mount point would keep every unit from starting.
  const mountsOver = (paths: readonly string[]): HostMount[] =>
    paths.filter((path) => isVisible(path) && existsSync(path)).map((path) => ({ source, path }))
  if (apptainer.kind === 'fails') {
    writeFileSync(source, standInFor(apptainer.problem))
    chmodSync(source, 0o755)
    return [
      ...mountsOver([apptainer.program]),
      ...['apptainer', 'singularity'].map((name) => ({ source, path: join(APPTAINER_STAND_IN_PATH, name) })),
    ]
  }
  if (!existsSync(apptainer.configFile)) return []
  const others = readFileSync(apptainer.configFile, 'utf8').replaceAll(OVERRIDDEN_SETTING, '')
  writeFileSync(source, [others, ...SETTINGS, ''].join('\n'))
  // The same file hides the programs, because it is not executable.
  chmodSync(source, 0o644)
  return mountsOver([apptainer.configFile, ...apptainer.fusePrograms])
}

function standInFor(problem: string): string {
  return `#!/bin/sh
cat >&2 <<'END'
roost: Apptainer does not work in this machine's isolated jobs: ${problem}
give roost the image instead, as in --container docker://debian:12, or select another machine with --where 'member("apptainer", Software)'
END
exit 255
`
}

/** Returns the real paths of all programs of one name in a list of directories. */
function programsOn(path: string, name: string): string[] {
  const files = path.split(':').flatMap((directory) => (directory.startsWith('/') ? [join(directory, name)] : []))
  return [...new Set(files.filter(isExecutable).map((file) => realpathSync(file)))]
}

function isVisible(path: string): boolean {
  return SYSTEM_PATHS.some((system) => isBelow(path, system))
}
