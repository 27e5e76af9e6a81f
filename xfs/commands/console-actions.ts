import type { ConsoleAction } from '../../overlay/contract/index.ts'
import { RoostError, shape } from '../../overlay/index.ts'
import { volumeOrPath } from './grid-path.ts'
import { bringBack } from './volume-removal.ts'
import { makeVolume } from './volumes.ts'

const newVolume = shape.record({
  name: shape.text(64),
  copies: shape.optional(shape.integer()),
  isEncrypted: shape.optional(shape.boolean),
  isShared: shape.optional(shape.boolean),
})
const removedVolume = shape.record({ name: shape.text(64), id: shape.text(64) })
const folder = shape.record({ volume: shape.text(64), path: shape.text(4_096) })

/** What the web console cannot do through the daemon's routes, because it involves the member's volume keys. */
export const consoleActions: Readonly<Record<string, ConsoleAction>> = {
  async 'create-volume'(context, request) {
    const { name, copies, isEncrypted, isShared } = newVolume(await readJson(request), 'volume')
    await makeVolume(context, name, {
      ...(copies !== undefined && { copies }),
      ...(isEncrypted && { encrypted: true }),
      ...(isShared && { shared: true }),
    })
    return { name }
  },
  async 'restore-volume'(context, request) {
    const { name, id } = removedVolume(await readJson(request), 'volume')
    return bringBack(context, volumeOrPath(`${name}:/`).volume, id)
  },
  async archive(context, request) {
    const { volume, path } = folder(await readJson(request), 'folder')
    const { streamArchive } = await import('./archive/index.ts')
    return new Response(ReadableStream.from(await streamArchive(context, volumeOrPath(`${volume}:${path}`))))
  },
}

function readJson(request: Request): Promise<unknown> {
  return request.json().catch((cause: unknown) => {
    throw new RoostError('USAGE', 'the request body is not JSON', { cause })
  })
}
