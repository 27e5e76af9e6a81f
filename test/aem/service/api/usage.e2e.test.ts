import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import { show } from '../../../../aem/commands/status/show.ts'
import { top } from '../../../../aem/commands/status/top.ts'
import { usage } from '../../../../aem/commands/status/usage.ts'
import { run, type RunOptions } from '../../../../aem/commands/launch/run.ts'
import type { Top, UsageSums } from '../../../../aem/service/index.ts'
import { Grid, statusOf, terminalAt, USER, type MemberNode, type Terminal } from '../grid.ts'

const OPTIONS: RunOptions = { in: [], out: [], env: [] }

let grid: Grid
let nodes: MemberNode[]
let terminal: Terminal

beforeEach(async () => {
  grid = new Grid()
  nodes = [await grid.add(0), await grid.add(1), await grid.add(2)]
  terminal = terminalAt(nodes[0]!)
})

const sumsAt = async (node: MemberNode, query = ''): Promise<UsageSums> =>
  (await (await node.fetch(`http://roost/aem/usage?${query}`)).json()) as UsageSums

/** Waits for the usage records, which arrive shortly after a job ends. */
async function untilCounted(unitsCount: number, askedNodes = nodes): Promise<void> {
  const countedAt = async (node: MemberNode): Promise<number> => (await sumsAt(node)).totals[0]?.unitsCount ?? 0
  while ((await Promise.all(askedNodes.map(countedAt))).some((count) => count < unitsCount)) await sleep(10)
}

describe('job usage', () => {
  test('counts each unit of each attempt once, from any node and with a node down', async () => {
    const failsFirst = 'test "$ROOST_ATTEMPT" = 2'
    const options = { ...OPTIONS, nodes: 3, retry: 1, name: 'twice' }
    expect(await statusOf(run(terminal.context, [failsFirst], options))).toBe(0)
    await untilCounted(6)
    for (const node of nodes)
      expect(await sumsAt(node)).toMatchObject({
        totals: [{ key: USER, jobsCount: 1, unitsCount: 6, failedCount: 3 }],
        unreached: [],
      })
    expect((await sumsAt(nodes[1]!, `by=node&node=${nodes[2]!.id}`)).totals).toMatchObject([{ unitsCount: 2 }])
    expect((await sumsAt(nodes[1]!, 'untilMs=1000')).totals).toEqual([])
    // The controller had all records. Each remaining worker still has its own.
    await grid.remove(nodes[0]!)
    expect((await sumsAt(nodes[1]!, 'by=job')).totals).toMatchObject([{ name: 'twice', unitsCount: 4 }])
  })

  test('is logged with the job and reported by `usage` and `show`', async () => {
    expect(await statusOf(run(terminal.context, ['head -c 3000000 /dev/zero >x; exit 4'], OPTIONS))).toBe(4)
    await untilCounted(1)
    await show(terminal.context, '@last')
    expect(terminal.documents.at(-1)).toMatchObject({ units: [{ usage: { writtenBytes: expect.any(Number) } }] })
    await usage(terminal.context, { by: 'job', job: '@last', since: '1h' })
    expect(terminal.rows.at(-1)).toMatchObject({ name: 'head', units: 1, failed: 1, written: '2.9 MiB' })
    await usage(terminal.context, { member: 'me', records: 'csv' })
    expect(terminal.stdout().split('\r\n')).toEqual([
      expect.stringMatching(/^job,/),
      expect.stringMatching(/,4,exited,/),
      '',
    ])
    await expect(usage(terminal.context, { by: 'moon' })).rejects.toMatchObject({ code: 'USAGE' })
  })
})

/** Returns the first server-sent sample that satisfies `isWanted`, and closes the stream. */
async function firstOf({ body }: Response, isWanted: (seen: Top) => boolean): Promise<Top> {
  for await (const chunk of body!) {
    const [, json] = /^data: (.*)\n\n$/.exec(new TextDecoder().decode(chunk))!
    const seen = JSON.parse(json!) as Top
    if (isWanted(seen)) return seen
  }
  throw new Error('the stream has ended')
}

describe('top', () => {
  test('streams the load of all nodes and units from any node', async () => {
    const running = statusOf(run(terminal.context, ['while :; do :; done'], { ...OPTIONS, nodes: 3, name: 'busy' }))
    const headers = { accept: 'text/event-stream' }
    const response = await nodes[1]!.fetch('http://roost/aem/top/stream?everyMs=1000', { headers })
    expect(response.headers.get('content-type')).toBe('text/event-stream')
    const busy = await firstOf(response, ({ nodes: seen }) =>
      seen.every(({ units }) => units.length === 1 && (units[0]!.reading?.cores ?? 0) > 0.05),
    )
    expect(busy).toMatchObject({ unreached: [] })
    expect(busy.nodes.map(({ id }) => id).toSorted()).toEqual(nodes.map(({ id }) => id))
    expect(busy.nodes[0]!.units[0]).toMatchObject({ name: 'busy', owner: USER, reading: { processesCount: 1 } })
    await top(terminal.context, { once: true })
    expect(terminal.rows.filter(({ name }) => name === 'busy')).toHaveLength(3)
    terminal.interrupt()
    await running
  })
})
