import { asRoostError } from '../../overlay/error/index.ts'
import type { Operation } from '../history/index.ts'
import type { FileInput, FileOutput } from './directory-model.ts'

/** An operation in a directory's history. It is completed on reply; without a reply it may or may not have happened. */
export interface FileOperation extends Operation<FileInput, FileOutput> {
  output: FileOutput | undefined
  return: number
  /** Whether the operation certainly had no effect. */
  isVoid: boolean
}

export interface Recording {
  readonly history: FileOperation[]
  /** Returns the next position in the total order of calls and returns. */
  readonly moment: () => number
}

/** Error codes that reveal a directory's state and so count as results. All other codes are failures. */
const ANSWERS = ['ENOENT', 'EEXIST']

/** Runs an operation and records its call, return and outcome in the history. */
export async function record(
  { history, moment }: Recording,
  { key, input }: Pick<FileOperation, 'key' | 'input'>,
  act: () => Promise<FileOutput>,
): Promise<FileOperation> {
  const asked: FileOperation = { key, input, output: undefined, call: moment(), return: Infinity, isVoid: false }
  history.push(asked)
  try {
    asked.output = await act()
  } catch (thrown) {
    const { code, certain } = asRoostError(thrown)
    if (certain && ANSWERS.includes(code)) asked.output = code
    else asked.isVoid = certain || input.type === 'read' || input.type === 'snapshot'
  }
  asked.return = moment()
  return asked
}
