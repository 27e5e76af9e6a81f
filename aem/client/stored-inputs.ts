import { hash } from 'node:crypto'
import { RoostError } from '../../overlay/index.ts'
import { ITEM_SEPARATOR, ITEMS_INPUT, withoutSecrets, type InputFile } from '../protocol/index.ts'
import type { Job } from '../service/index.ts'
import { shortId } from './format.ts'
import { readingHeaders, type ReadingContext } from './read-authorization.ts'

/** A job or element as its owner sees it, and the id of the job or of the whole array. */
interface OwnJob {
  readonly id: string
  readonly job: Job
}

interface StoredInput {
  readonly name: string
  readonly file: string
  readonly bytes: Buffer
}

/** Downloads the files that were sent with the submission itself, apart from its secrets. */
export async function fetchInputs(context: ReadingContext, { id, job }: OwnJob): Promise<readonly StoredInput[]> {
  const inputs: StoredInput[] = []
  for (const input of withoutSecrets(job.inputs ?? []))
    inputs.push({ name: input.name, file: input.name, bytes: await fetchInput(context, id, input) })
  return inputs
}

export async function fetchItems(context: ReadingContext, { id, job }: OwnJob): Promise<readonly string[] | undefined> {
  const input = job.inputs?.find(({ name }) => name === ITEMS_INPUT)
  return input && (await fetchInput(context, id, input)).toString().split(ITEM_SEPARATOR)
}

async function fetchInput(context: ReadingContext, id: string, { name, sha256 }: InputFile): Promise<Buffer> {
  const headers = await readingHeaders(context, id)
  const response = await context.fetch(`http://roost/aem/jobs/${id}/inputs/${encodeURIComponent(name)}`, { headers })
  const bytes = Buffer.from(await response.arrayBuffer())
  if (hash('sha256', bytes) === sha256) return bytes
  throw new RoostError('STORE_FAILED', `the stored input ${name} of job ${shortId(id)} is damaged`, {
    hint: 'submit the job again from its files',
  })
}
