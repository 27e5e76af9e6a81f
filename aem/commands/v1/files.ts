import { existsSync } from 'node:fs'
import type { CommandContext, MemberContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { singleFile, listResults } from '../../data/results/index.ts'
import { loadResultFiles } from '../results/index.ts'
import { ReplyStream } from './reply-stream.ts'
import type { DownloadReply, DownloadRequest, JobFiles } from './schemas.ts'

/** Lists the files that a job or a whole array wrote. */
export async function listFiles(client: CommandContext, id: string): Promise<JobFiles> {
  const { listFiles: list } = await loadResultFiles()
  const { files, omissions } = await list(client, id)
  return {
    files: files.map(({ name, bytes, mtimeMs, unit }) => ({
      name,
      bytes,
      mtimeMs,
      unit: unit.index,
      element: unit.element,
    })),
    omissions,
  }
}

/** Responds with one file that a job wrote, from its node or from a backup. */
export async function readFile(client: CommandContext, job: string, name: string, index?: number): Promise<Response> {
  const { findPlan, resultSource } = await loadResultFiles()
  const { id, folder, units } = await findPlan(client, job)
  if (folder?.isShared)
    throw new RoostError('CONFLICT', `job ${id} ran in place, so its files are in ${folder.directory}`, {
      hint: 'read them from there',
    })
  const source = resultSource(client, id)
  const chosen = units.filter((unit) => unit.index === (index ?? unit.index))
  const { entries, failures } = await listResults(source, chosen, { paths: [name] })
  const [found, other] = entries.filter(({ entry }) => entry.type === 'file' && entry.name === name)
  if (other)
    throw new RoostError('ID_AMBIGUOUS', `several units of job ${id} wrote ${JSON.stringify(name)}`, {
      hint: 'select one with `unit`, or an array element with JOB_INDEX as the id',
    })
  if (found?.entry.type !== 'file')
    throw (
      failures[0]?.error ??
      new RoostError('RECORD_NOT_FOUND', `job ${id} has written no file ${JSON.stringify(name)}`, {
        hint: `see what it wrote with \`roost get ${id} --list\``,
      })
    )
  const { unit, replica, entry } = found
  const reader = source.read({ node: unit.node, replica, files: [{ unitId: unit.unitId, name, bytes: entry.bytes }] })
  const reply = new ReplyStream(client.signal)
  reply.endWith(copy(singleFile(reader, entry.bytes), reply))
  await reply.hasMore()
  return reply.response('application/octet-stream')
}

async function copy(chunks: AsyncIterable<Uint8Array>, reply: ReplyStream): Promise<void> {
  for await (const chunk of chunks) {
    reply.write(chunk)
    await reply.drained()
  }
}

/** Runs `roost get`, except that the destination is never this process's current directory. */
export async function download(
  client: MemberContext,
  job: string,
  { to: given, paths = [], all, force, merge, unit }: DownloadRequest,
  umask: string | undefined,
): Promise<DownloadReply> {
  const { findPlan, get } = await loadResultFiles()
  const { id, folder } = await findPlan(client, job)
  const isHere = folder?.isLocal && !folder.isShared && existsSync(folder.directory ?? '')
  const to = given ?? (isHere ? folder.directory : undefined)
  if (to === undefined && !folder?.isShared)
    throw new RoostError('USAGE', `job ${id} was not sent with a folder on this machine`, {
      hint: 'set `to` to the absolute path of a directory',
    })
  let files: DownloadReply['files'] = []
  const document = (report: unknown): void => void ({ files } = report as DownloadReply)
  const flags = { ...(all && { all }), ...(force && { force }), ...(merge && { merge }) }
  const options = {
    to,
    umask: umask === undefined ? undefined : parseInt(umask, 8),
    ...flags,
    ...(unit !== undefined && { unit }),
  }
  await get({ ...client, output: { ...client.output, document } }, id, paths, options)
  return { files, warnings: [...client.warnings] }
}
