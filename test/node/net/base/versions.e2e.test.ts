import { afterEach, describe, expect, test } from 'vitest'
import { shape } from '../../../../overlay/index.ts'
import type { CallWire } from '../../../../overlay/index.ts'
import { TestGrid } from '../grid.ts'

interface Greeting {
  readonly name: string
}

function callWire(version: number): CallWire<Greeting, Greeting> {
  const read = (value: unknown): Greeting => shape.record({ name: shape.text(100) })(value, 'greeting')
  return { id: `/roost/test-asking/${version}`, messageBytesMax: 1_000, parseRequest: read, parseReply: read }
}

const echo = { answer: (_: string, greeting: Greeting) => greeting }
const ADA = { name: 'Ada' }
const PATIENT = { timeoutMs: 10_000 }

let grid = new TestGrid()
afterEach(async () => {
  await grid.stop()
  grid = new TestGrid()
})

describe('protocol versions', () => {
  test("a call in another version fails, and names the peer's version", async () => {
    const [ours, strange] = await grid.addConnected(2)
    const asOurs = ours!.network.serve(callWire(2), echo)
    strange!.network.serve(callWire(9), echo)
    await expect(asOurs.call(strange!.network.self, ADA, PATIENT)).rejects.toMatchObject({
      code: 'PROTOCOL_UNKNOWN',
      certain: true,
      message: 'unsupported protocol /roost/test-asking/2; supported versions: /roost/test-asking/9',
    })
  })

  test('a protocol works once the peer starts it later', async () => {
    const [early, late] = await grid.addConnected(2)
    const env = early!.network.serve(callWire(1), echo)
    await expect(env.call(late!.network.self, ADA, PATIENT)).rejects.toMatchObject({ code: 'PROTOCOL_UNKNOWN' })
    late!.network.serve(callWire(1), echo)
    expect(await env.call(late!.network.self, ADA, PATIENT)).toMatchObject({ name: 'Ada' })
  })
})
