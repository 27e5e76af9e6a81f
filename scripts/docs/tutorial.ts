// Runs the `console` blocks of a page. In such a block, `$ ` starts a command, `> ` continues it, and all other lines
// are its output.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { ROOT } from './pages.ts'

/** A shell command and its interleaved stdout and stderr. */
export interface Step {
  readonly command: string
  readonly output: string
}

const CONSOLE_BLOCK = /(?<=^```console\n)[^]*?(?=^```$)/gm
const STEP = /^\$ (.*(?:\n> .*)*)\n((?:(?!\$ ).*\n)*)/gm
/** Replaces the temporary working directory in recorded output. */
const SHOWN_DIRECTORY = '/tmp/tutorial'
/** Stops a tutorial that hangs. A normal run takes seconds. */
const HANG_TIMEOUT_MS = 170_000

/** Returns the commands of a page with the output that the page shows. */
export function parseSteps(page: string): Step[] {
  return (page.match(CONSOLE_BLOCK) ?? [])
    .flatMap((block) => [...block.matchAll(STEP)])
    .map(([, command = '', output = '']) => ({ command: command.replaceAll('\n> ', '\n'), output }))
}

/** Returns the page with each command's output replaced by that of the corresponding step. */
export function replaceOutput(page: string, steps: readonly Step[]): string {
  const outputs = steps.map(({ output }) => (output === '' ? '' : `${output.trimEnd()}\n`))
  return page.replace(CONSOLE_BLOCK, (block) => block.replace(STEP, (_, typed) => `$ ${typed}\n${outputs.shift()}`))
}

/**
 * Runs the commands in one shell, in a temporary directory that is also its home, and returns their real output.
 * Throws at the first command that fails. Stops the development grid in `ROOST_DEV_DIR` if one is left running.
 */
export function runSteps(steps: readonly Step[]): Step[] {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'roost-tutorial-')))
  const script = [
    'exec 2>&1; set -o pipefail',
    `trap '[ -z "$ROOST_DEV_DIR" ] || roost dev down' EXIT`,
    ...steps.map(({ command }) => `{\n${command}\n} || exit\nprintf '\\0'`),
  ].join('\n')
  const { PATH, ROOST_BUILT, TMPDIR } = process.env
  const env = { PATH: `${ROOT}${delimiter}${PATH}`, HOME: cwd, ROOST_BUILT, TMPDIR }
  try {
    const run = spawnSync('bash', ['--norc', '-c', script], { cwd, env, encoding: 'utf8', timeout: HANG_TIMEOUT_MS })
    const outputs = (run.stdout ?? '').replaceAll(cwd, SHOWN_DIRECTORY).split('\0')
    const failed = steps[outputs.length - 1]
    if (failed) throw new Error(`\`${failed.command}\` failed:\n${outputs.at(-1)}`, { cause: run.error })
    return steps.map(({ command }, index) => ({ command, output: outputs[index] ?? '' }))
  } finally {
    rmSync(cwd, { recursive: true, force: true })
  }
}
