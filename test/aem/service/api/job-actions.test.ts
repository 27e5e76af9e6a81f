import { expect, test } from 'vitest'
import type { JobAction } from '../../../../aem/protocol/index.ts'
import { JobActions } from '../../../../aem/service/api/index.ts'
import { encodeStatement } from '../../../../aem/service/http/index.ts'
import { RoostError, type ErrorCode } from '../../../../overlay/index.ts'
import { peerIds } from '../../../overlay/descriptor/manual-env.ts'

const [owner, successor] = peerIds(2)
const id = '0123456789abcdefghjkmnpqrs'
const statement = encodeStatement({
  statement: { action: 'job.update', body: {}, atMs: 1, nonce: new Uint8Array(16) },
  signer: owner!,
  certificate: new Uint8Array(),
  signature: new Uint8Array(64),
})

/** Performs an action that fails here with `code`. Any other controller answers that it has been asked. */
function perform(action: JobAction, code: ErrorCode, nextController: string | undefined): Promise<unknown> {
  let controller: string | undefined
  const agent = {
    view: () => ({}),
    async perform() {
      controller = nextController
      throw new RoostError(code, 'failed here')
    },
  }
  const remoteJobs = { ask: (_: string, path: string) => Promise.reject(new RoostError('CONFLICT', `asked ${path}`)) }
  const resolver = { resolve: async () => ({ id, controller }) }
  return new JobActions({ agent, remoteJobs, resolver, stale: { lacksQuorum: async () => false } } as never).perform(
    id,
    { action, statement },
    {
      caller: { via: 'socket' },
    } as never,
  )
}

test.each([
  ['update', 'CANCELLED'],
  ['signal', 'CANCELLED'],
  ['cancel', 'CANCELLED'],
  ['hold', 'CONTROLLER_SUPERSEDED'],
] as const)('%s goes to the next controller after %s', async (action, code) => {
  await expect(perform(action, code, successor)).rejects.toThrow(`asked /jobs/${id}/${action}`)
})

test('an action is not repeated if it was refused, or if control has stayed here', async () => {
  await expect(perform('update', 'DENIED', successor)).rejects.toThrow('failed here')
  await expect(perform('update', 'CANCELLED', undefined)).rejects.toThrow('failed here')
})
