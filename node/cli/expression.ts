import { parseUserExpression, RoostError, type Expression, type ParseOptions } from '../../overlay/index.ts'

/** Parses an expression. A syntax error carries the source text, so that a caret can mark the column. */
export function checkExpression(text: string, options?: ParseOptions): Expression {
  return withSource(text, () => parseUserExpression(text, options))
}

/** Runs a parser, and adds the source text and file name to any error. */
export function withSource<Result>(source: string, parse: () => Result, file?: string): Result {
  try {
    return parse()
  } catch (error) {
    if (!(error instanceof RoostError)) throw error
    throw new RoostError(error.code, file === undefined ? error.message : `${file}: ${error.message}`, {
      cause: error,
      hint: error.hint,
      data: { ...error.data, source },
      ...(file !== undefined && { file }),
      ...(error.line !== undefined && { line: error.line }),
      ...(error.column !== undefined && { column: error.column }),
    })
  }
}
