import { asRoostError } from '../../overlay/error/index.ts'
import type { Operation } from '../history/index.ts'
import type { FileInput, FileOutput } from './directory-model.ts'

/** What was asked of a directory. It is filled in when it is answered; what never is may have happened. */
export interface FileOperation extends Operation<FileInput, FileOutput> {
  output: FileOutput | undefined
  return: number
  /** It is certain that nothing came of it. */
  isVoid: boolean
}

export interface Recording {
  readonly history: FileOperation[]
  /** The next place in the order of all calls and returns. */
  readonly moment: () => number
}

/** Answers that say what a directory is like. Others say that something else went wrong. */
const ANSWERS = ['ENOENT', 'EEXIST']

/** Does something to a directory, and writes down when, and what came of it. */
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
