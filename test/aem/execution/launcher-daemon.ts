import { LocalLauncher } from '../../../aem/execution/index.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'

/**
 * A launcher process for tests to kill. `node launcher-daemon.ts ROOT [ORDER]` starts the order, or recovers without
 * one. It prints each event as a JSON line and keeps running.
 */
const [root, order] = process.argv.slice(2)
const say = (line: unknown): void => void process.stdout.write(`${JSON.stringify(line)}\n`)

const launcher = new LocalLauncher(
  {
    self: 'daemon',
    root: root!,
    log: { debug() {}, info() {}, warn() {}, error() {} },
    fetchInput: () => Promise.reject(new Error('no inputs here')),
    onExit: (unitId, exit) => say({ unitId, exit }),
  },
  { graceMs: 200, outputBytesMax: 1024 * 1024 },
)
if (order === undefined) say({ recovered: await launcher.recover() })
else {
  await launcher.start(JSON.parse(order) as UnitOrder)
  say({ started: true })
}
setInterval(() => {}, 1_000_000)
