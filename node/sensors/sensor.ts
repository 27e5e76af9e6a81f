import { spawn } from 'node:child_process'
import { setPriority } from 'node:os'
import { checkAttributes, RoostError, type Attributes } from '../../overlay/index.ts'
import { parseLabel } from '../config/index.ts'

/** What measures something of this machine that roost does not know of. */
export interface SensorOptions {
  /** A text for `/bin/sh -c`, or a program with its arguments. */
  readonly run?: string | readonly string[] | undefined
  /** Or a module whose default export is a function, which gives what is measured. */
  readonly module?: string | undefined
  readonly everyMs: number
  readonly timeoutMs: number
}

/** All that a node may say of itself has fewer characters. */
const OUTPUT_CHARS_MAX = 16_384
/** Below jobs and the daemon. */
const NICENESS = 10
/** A module runs in a process of its own, as a program does: one that hangs or grows takes nothing with it. */
const MODULE_MIB_MAX = 128
const MODULE = `
const { default: sense } = await import(process.argv[1])
process.stdout.write(JSON.stringify(await sense()), () => process.exit())`

/** Asks a sensor once. `SENSOR_FAILED` where it does not exit with 0 in its time, or says what no attribute is. */
export async function readSensor(name: string, options: SensorOptions, signal: AbortSignal): Promise<Attributes> {
  const output = await outputOf(commandOf(options), options.timeoutMs, signal)
  try {
    return parseReading(name, output)
  } catch (cause) {
    throw failure(`it says what no attribute is: ${(cause as Error).message}`)
  }
}

/** One value, which has the sensor's name; or names and values, as lines `name=value` or as a table of JSON. */
export function parseReading(name: string, output: string): Attributes {
  const text = output.trim()
  if (text === '') return {}
  if (text.startsWith('{')) return checkAttributes(JSON.parse(text))
  const lines = text.split('\n').map((line) => line.trim())
  const isValue = lines.length === 1 && !/^[\w.]+=/.test(text)
  const labels = (isValue ? [`${name}=${text}`] : lines).map(parseLabel)
  return checkAttributes(Object.fromEntries(labels.map((label) => [label.name, label.value])))
}

function commandOf({ run = [], module }: SensorOptions): readonly string[] {
  if (module === undefined) return typeof run === 'string' ? ['/bin/sh', '-c', run] : run
  return [process.execPath, `--max-old-space-size=${MODULE_MIB_MAX}`, '--input-type=module', '-e', MODULE, module]
}

function outputOf([program, ...args]: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program!, args, { cwd: '/', detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
    const output = { stdout: '', stderr: '' }
    const end = (): void => killGroup(child.pid)
    const fail = (reason: string): void => {
      end()
      reject(failure(reason))
    }
    const timer = setTimeout(() => fail(`it took longer than ${timeoutMs / 1_000} s`), timeoutMs)
    signal.addEventListener('abort', end, { once: true })
    for (const name of ['stdout', 'stderr'] as const)
      child[name].setEncoding('utf8').on('data', (text: string) => {
        output[name] += text
        if (output[name].length > OUTPUT_CHARS_MAX) fail(`it says more than ${OUTPUT_CHARS_MAX} characters`)
      })
    child.once('spawn', () => lowerPriority(child.pid!))
    child.once('error', (cause) => reject(failure(`it cannot be run: ${cause.message}`)))
    child.once('close', (code, killed) => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      const last = output.stderr.trim().split('\n').at(-1)
      if (code === 0) resolve(output.stdout)
      else reject(failure(`it ended with ${killed ?? code}${last ? `: ${last}` : ''}`))
    })
  })
}

function failure(message: string): RoostError {
  return new RoostError('SENSOR_FAILED', message)
}

/** What it has started, too. */
function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // It has ended by itself.
  }
}

function lowerPriority(pid: number): void {
  try {
    setPriority(pid, NICENESS)
  } catch {
    // It has ended already.
  }
}
