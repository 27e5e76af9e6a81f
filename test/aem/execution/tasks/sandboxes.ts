import { hash } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { recordBaseline } from '../../../../aem/execution/results/index.ts'
import { REPLY_SCHEMAS, stepMessageSchema, type AskUnit } from '../../../../aem/execution/tasks/messages.ts'
import { SandboxReplica, SandboxSync } from '../../../../aem/execution/tasks/sync/index.ts'
import { folderWith } from '../../data/folders/fixture.ts'
import { temporaryDirectory } from '../fixture.ts'

/**
 * Creates two sandboxes with the same files, which date from second 1. `sync` starts from the stored state each time, as
 * after a restart. Without `isHashed`, the files did not come with a folder.
 */
export async function sandboxes(
  files: Record<string, string> = { log: 'start\n' },
  { isHashed = true, isMovable = false } = {},
) {
  const root = temporaryDirectory()
  const requests: string[] = []
  const open = async (name: string): Promise<AskUnit> => {
    const sandbox = { path: join(root, name), work: join(root, name, 'work') }
    fs.mkdirSync(join(sandbox.work, 'dir'), { recursive: true })
    folderWith(files, sandbox.work)
    for (const file of Object.keys(files)) fs.utimesSync(join(sandbox.work, file), 1, 1)
    await recordBaseline(sandbox, (file) => (isHashed ? hash('sha256', files[file]!) : undefined))
    const replica = new SandboxReplica(sandbox, { isMovable })
    await replica.recordInitial()
    return async (message) => {
      requests.push(message.type)
      return REPLY_SCHEMAS[message.type].parse(await replica.answer(stepMessageSchema.parse(message) as never)) as never
    }
  }
  const units = { first: await open('first'), other: await open('other') }
  const sync = (): SandboxSync => new SandboxSync({ units, index: 1, directory: join(root, 'first') })
  return { root, units, requests, sync, first: join(root, 'first/work'), other: join(root, 'other/work') }
}
