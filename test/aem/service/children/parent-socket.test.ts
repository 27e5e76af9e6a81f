import { decode } from 'cborg'
import { expect, test } from 'vitest'
import { remoteSink, SEND_FOLDER_ACTION, transfer } from '../../../../aem/data/folders/index.ts'
import { HashCache, LocalSnapshot, selectFiles } from '../../../../aem/data/folders/scan/index.ts'
import { SUBMIT_ACTION } from '../../../../aem/protocol/index.ts'
import { ChildApi, ParentSocket } from '../../../../aem/service/children/index.ts'
import { readChunkMessage } from '../../../../aem/service/folders/index.ts'
import { encodeStatement, formOf, readForm } from '../../../../aem/service/http/index.ts'
import { RoostError, type Plain } from '../../../../overlay/index.ts'
import { folderWith, noise, openStore } from '../../data/folders/fixture.ts'

const OWNER = `12D3KooW${'A'.repeat(44)}`
const order = { unitId: 'unit', owner: OWNER } as never
const SECRET = new Map([['0'.repeat(64), new Uint8Array([1, 2, 3])]])

function unsigned(action: string, body: Plain): NonNullable<Plain> {
  const empty = new Uint8Array()
  return { statement: { action, body, atMs: 0, nonce: empty }, signer: OWNER, certificate: empty, signature: empty }
}

/** Submits a child with a folder. Control moves once the first controller has answered `answeredCount` requests. */
async function submitDuringMove(answeredCount: number) {
  const local = new LocalSnapshot(new HashCache(undefined, ''), { chunking: 'content-defined' })
  const snapshot = await local.take(await selectFiles([{ name: '.', file: folderWith({ a: noise(1_000) }) }]))
  const name = { owner: OWNER, sha256: snapshot.sha256 }
  const stores = { first: openStore(), second: openStore() }
  let controller: keyof typeof stores = 'first'
  let askedCount = 0
  const ask = async (node: keyof typeof stores, url: string, init: RequestInit): Promise<Response> => {
    if (askedCount++ === answeredCount) controller = 'second'
    if (node !== controller) throw new RoostError('CONTROLLER_SUPERSEDED', 'control has moved')
    const [path, request] = [new URL(url, 'http://peer').searchParams.get('path'), new Request('http://peer', init)]
    if (path === '/jobs') {
      const hasFolder = (await stores[node].missing(name)).chunks.length === 0
      return Response.json({ node, hasFolder, filesCount: (await readForm(request)).files.size })
    }
    const { statement, chunks } = await readChunkMessage(request)
    expect(decode(statement!).statement.body).toEqual({ sha256: name.sha256 })
    await stores[node].write(name, chunks)
    return Response.json(path === '/folders/missing' ? await stores[node].missing(name) : {})
  }
  const socket = new ParentSocket({
    host: {},
    agent: { controllerFor: () => controller, keys: { share: async () => [] } },
    controllers: { ask },
    folders: { store: openStore() },
  } as never)
  const post = async (path: string, init: RequestInit): Promise<unknown> =>
    (await socket.answer(order, new Request(`http://roost/aem${path}`, init)))!.json()

  const sink = remoteSink(encodeStatement(unsigned(SEND_FOLDER_ACTION, { sha256: name.sha256 })), post, local.head)
  await transfer(async (chunks) => chunks.map((chunk) => local.read(chunk)), sink)
  expect(await sink.replicate()).toMatchObject({ isComplete: true })
  const statement = unsigned(SUBMIT_ACTION, {
    inputs: [],
    description: { run: 'true', stage: { snapshot: { ...snapshot } } },
  })
  return post('/jobs', { method: 'POST', body: formOf({ statement, files: SECRET }) })
}

test('a child reaches the controller with its folder and files, whenever control moves', async () => {
  // Three rounds bring the root, the manifest and the content. Then come a last check and the submission.
  const outcomes = await Promise.all(Array.from({ length: 9 }, (_, count) => submitDuringMove(count)))
  const accepted = (node: string): object => ({ node, hasFolder: true, filesCount: 1 })
  expect(outcomes).toEqual([...Array(8).fill(accepted('second')), accepted('first')])
})

test.each([
  ['is repeated if control has moved meanwhile', 2, 'CONTROLLER_SUPERSEDED'],
  ['is final otherwise', 1, 'DENIED'],
])('a request that fails at a controller %s', async (_, laterEpoch, code) => {
  let epoch = 1
  const parent = { id: 'parent' }
  const api = new ChildApi({
    agent: {
      familyOf: () => ({ parent, root: parent, leadership: { epoch } }),
      verify: () => ({ owner: OWNER, submission: {} }),
    },
    dispatch() {
      epoch = laterEpoch
      throw new RoostError('DENIED', 'refused')
    },
  } as never)
  const asked = api.answer(
    { unitId: 'unit', node: 'worker', method: 'GET', path: '/limits' },
    new Request('http://peer'),
  )
  await expect(asked).rejects.toMatchObject({ code })
})
