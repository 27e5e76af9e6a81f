import type { ConsoleAction } from '../../overlay/contract/index.ts'
import { RoostError, shape } from '../../overlay/index.ts'
import { makeVolume } from './volumes.ts'

const newVolume = shape.record({
  name: shape.text(64),
  copies: shape.optional(shape.integer()),
  isEncrypted: shape.optional(shape.boolean),
})

/** What the web console cannot do through the daemon's routes, because it involves the member's volume keys. */
export const consoleActions: Readonly<Record<string, ConsoleAction>> = {
  async 'create-volume'(context, request) {
    const body: unknown = await request.json().catch((cause: unknown) => {
      throw new RoostError('USAGE', 'the request body is not JSON', { cause })
    })
    const { name, copies, isEncrypted } = newVolume(body, 'volume')
    await makeVolume(context, name, {
      ...(copies !== undefined && { copies }),
      ...(isEncrypted && { encrypted: true }),
    })
    return { name }
  },
}
