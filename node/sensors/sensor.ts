import { runProgram } from '../../lib/common/index.ts'
import { shellCommand } from '../../lib/common/shell/index.ts'
import { checkAttributes, RoostError, type Attributes } from '../../overlay/index.ts'
import { parseLabel, type SensorOptions } from '../config/index.ts'

/** The output limit. It exceeds the size limit for all of a node's attributes together. */
const OUTPUT_BYTES_MAX = 16_384
/** Sensors run at a lower priority than jobs and the daemon. */
const NICENESS = 10
/** The heap limit for a sensor module. It runs in its own process, so a hang or a leak cannot affect the daemon. */
const MODULE_MIB_MAX = 128
const MODULE = `
const { default: sense } = await import(process.argv[1])
process.stdout.write(JSON.stringify(await sense()), () => process.exit())`

/** Runs a sensor once. Throws `SENSOR_FAILED` if it times out, exits with an error or prints invalid attributes. */
export async function readSensor(name: string, options: SensorOptions, signal: AbortSignal): Promise<Attributes> {
  const output = await outputOf(commandOf(options), options.timeoutMs, signal)
  try {
    return parseReading(name, output)
  } catch (cause) {
    throw failure(`invalid output: ${(cause as Error).message}`)
  }
}

/** Parses a sensor's output: a single value, which takes the sensor's name, `name=value` lines, or a JSON object. */
export function parseReading(name: string, output: string): Attributes {
  const text = output.trim()
  if (text === '') return {}
  if (text.startsWith('{')) return checkAttributes(JSON.parse(text))
  const lines = text.split('\n').map((line) => line.trim())
  const isValue = lines.length === 1 && !/^[\w.]+=/.test(text)
  const labels = (isValue ? [`${name}=${text}`] : lines).map((label) => parseLabel(label))
  return checkAttributes(Object.fromEntries(labels.map((label) => [label.name, label.value])))
}

function commandOf({ run = [], module }: SensorOptions): readonly string[] {
  if (module === undefined) return typeof run === 'string' ? shellCommand(run) : run
  return [process.execPath, `--max-old-space-size=${MODULE_MIB_MAX}`, '--input-type=module', '-e', MODULE, module]
}

async function outputOf(
  [program = '', ...args]: readonly string[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const limits = { timeoutMs, outputBytesMax: OUTPUT_BYTES_MAX, niceness: NICENESS }
  const result = await runProgram(program, args, { ...limits, cwd: '/', signal })
  if (!result.failure) return result.stdout
  const last = result.status && result.stderr.trim().split('\n').at(-1)
  throw failure(last ? `${result.failure}: ${last}` : result.failure)
}

function failure(message: string): RoostError {
  return new RoostError('SENSOR_FAILED', message)
}
