/**
 * Checks what roost learns about a link against the link's real speed, and fails if a figure is off by over 25%. Run it
 * as root:
 *
 *     node bench/links.ts [--round-trip-ms 40] [--mbit 50]
 */
import { parseArgs } from 'node:util'
import type { Link, LinkRate } from '../overlay/contract/index.ts'
import { header, quick, row, timeMs } from './support/report.ts'
import { withSlowGrid } from './support/slow-grid.ts'

const TOLERANCE = 0.25
const TRANSFER_S = quick ? 2 : 8

const { values } = parseArgs({
  options: {
    'round-trip-ms': { type: 'string', default: '40' },
    mbit: { type: 'string', default: '50' },
    quick: { type: 'boolean' },
  },
})
const speed = { roundTripMs: Number(values['round-trip-ms']), mbitPerS: Number(values.mbit) }
const bytesPerS = speed.mbitPerS * 125_000
const NOISE = `head -c ${TRANSFER_S * bytesPerS} /dev/urandom`
const THERE = `--where 'Name == "m2"'`

function check(name: string, value: number | undefined, expected: number, unit: string): void {
  if (value === undefined) console.log(`${name}: unknown`)
  else row(name, [value], unit, expected)
  // The transfers of a quick run are too short to judge.
  if (!quick && Math.abs((value ?? 0) / expected - 1) > TOLERANCE) process.exitCode = 1
}

function checkRate(name: string, rate: LinkRate | undefined): void {
  check(rate?.isLowerBound ? `${name} (lower bound)` : name, rate && rate.bitsPerS / 1e6, speed.mbitPerS, 'Mbit/s')
}

header("How close are a link's measured figures to its real ones?", speed)
if (process.getuid?.() !== 0) console.log('skipped: network namespaces need root')
else
  await withSlowGrid(2, speed, async ({ on }) => {
    const ask = async (command: string) => JSON.parse(await on(1, `roost ${command} --json`))
    const link = async (flags = ''): Promise<Link> => (await ask(`net links m2 ${flags}`)).links[0]
    check('round trip, idle', (await link()).roundTripMs, speed.roundTripMs, 'ms')

    const trickle = `for n in $(seq 30); do head -c ${bytesPerS / 100} /dev/urandom; sleep 0.1; done`
    await on(1, `roost run ${THERE} -- sh -c '${trickle}' >/dev/null`)
    const isMistaken = (await link()).receive?.isLowerBound === false
    console.log(`a slow writer is taken for a slow link: ${isMistaken}`)
    if (isMistaken) process.exitCode = 1

    await on(1, `mkdir job; cd job; echo >input; roost run --here ${THERE} -- sh -c '${NOISE} >result'`)
    checkRate("receive, a job's result", (await link()).receive)
    await on(1, `roost fs mk v --copies 1 --quorum 1 ${THERE}; roost fs put job/result v:/; ${NOISE} >big`)
    checkRate('send, a file', (await link()).send)

    for (const paths of ['big v:/', 'v:/big back']) {
      const { estimatedMs } = JSON.parse(await on(1, `roost fs sync --dry-run --json ${paths} | tail -1`))
      check(`estimate, sync ${paths}`, estimatedMs, await timeMs(() => on(1, `roost fs sync ${paths}`)), 'ms')
    }
    checkRate('receive, a file', (await link()).receive)

    const probed = await link('--probe')
    check('round trip, probe', probed.roundTripMs, speed.roundTripMs, 'ms')
    checkRate('send, probe', probed.send)
    checkRate('receive, probe', probed.receive)
    const { attributes } = (await ask(`find 'RoundTripMs > 0'`)).nodes[0]
    check('Bandwidth', attributes.Bandwidth && attributes.Bandwidth / 1e6, speed.mbitPerS, 'Mbit/s')
  })
