/** Explains why a query cannot mean what its author intended, so that a mistake does not pass for an empty answer. */
import { evaluate, findUnknownNames, formatExpression, functionNames, isError } from '../../../overlay/index.ts'
import { parseExpression, parseUserExpression, referencedNames, RoostError, scopeOf } from '../../../overlay/index.ts'
import { suggestExpression, unknownNames, unknownNameText } from '../../../overlay/index.ts'
import type { Attributes, EvaluationContext, Expression } from '../../../overlay/index.ts'
import { LABELS_ATTRIBUTE, usageError } from './options.ts'

/** An application measures nothing by itself, so a built-in attribute is unknown too until a peer has it. */
const VOCABULARY = { isClosed: true }

/** The limit on the conditions of one expression for which peers are searched. */
const SEARCHED_COUNT_MAX = 8

interface Described {
  readonly attributes: Attributes
}

export interface Peers {
  /** The peers that are known without asking, with their static attributes. */
  readonly known: readonly Described[]
  /** The results of the query. */
  readonly found: readonly Described[]
  /** Searches for one match. Resolves with undefined if it finds none, but may have missed one. */
  findOne(where: string): Promise<readonly Described[] | undefined>
  readonly context: EvaluationContext
}

export interface Mistake {
  readonly error: RoostError
  /** The attribute or condition at fault. */
  readonly subject: string
  /** False for an attribute that may just be absent for now. */
  readonly isLikely: boolean
}

/** Throws if an expression cannot work on any peer. */
export function checkExpression(text: string): void {
  if (typeof text !== 'string') throw usageError("a query must be a string, such as 'Gpus >= 1'")
  const expression = parseUserExpression(text, { functions: functionNames() })
  if (referencedNames(expression).has(LABELS_ATTRIBUTE.toLowerCase()))
    throw usageError(`the name ${LABELS_ATTRIBUTE} is reserved, so no peer has that attribute`)
}

/** Explains the attributes that no peer has, or else the conditions that no peer can evaluate. */
export async function explainMistakes(text: string, peers: Peers): Promise<Mistake[]> {
  const unknown = await explainUnknownNames(text, peers)
  if (unknown.length > 0) return unknown
  const doubtful = conditionsOf(parseExpression(text)).filter((one) => isDoubtful(one, peers))
  const explained = doubtful.slice(0, SEARCHED_COUNT_MAX).map((condition) => explainError(condition, peers))
  return (await Promise.all(explained)).flat()
}

/** If the search has found peers, only likely mistakes are returned, since `!Banned` is a sensible query. */
async function explainUnknownNames(text: string, peers: Peers): Promise<Mistake[]> {
  const { found } = peers
  const expression = parseExpression(text)
  const known = [...found, ...peers.known]
  const machines = known.map(({ attributes }) => attributes)
  const candidates = unknownNames(expression, machines, VOCABULARY)
  if (candidates.length === 0) return []
  const corrected = suggestExpression(text, machines)
  const isCorrect =
    corrected !== undefined && unknownNames(parseExpression(corrected), machines, VOCABULARY).length === 0
  if (found.length > 0 && !isCorrect && candidates.every(({ guess }) => guess === undefined)) return []
  const everywhere = {
    list: () => known,
    // An incomplete search does not show that an attribute is unknown.
    find: async ({ where }: { where: string }) => ({ candidates: (await peers.findOne(where)) ?? [undefined] }),
  }
  return (await findUnknownNames(expression, everywhere, VOCABULARY)).map(({ guess, ...unknown }) => {
    const suggestion = isCorrect ? corrected : guess
    const problem = unknownNameText({ ...unknown, ...(suggestion && { guess: `\`${suggestion}\`` }) }, 'no peer')
    const error = new RoostError('USAGE', `resourceDiscovery: ${problem}`, {
      hint: 'check the spelling, and put text in double quotes or use the `query` tag',
      data: { name: unknown.written, expression: text, ...(suggestion && { suggestion }) },
    })
    return { error, subject: unknown.written, isLikely: suggestion !== undefined }
  })
}

/** Splits an expression at its logical operators, where one operand can hide the error of another. */
function conditionsOf(expression: Expression): Expression[] {
  if (expression.kind === 'unary' && expression.operator === '!') return conditionsOf(expression.operand)
  if (expression.kind !== 'binary' || !['&&', '||'].includes(expression.operator)) return [expression]
  return [expression.left, expression.right].flatMap(conditionsOf)
}

/** Returns whether a condition is worth a search. One that is undefined here may fail on dynamic attributes. */
function isDoubtful(condition: Expression, { known, found, context }: Peers): boolean {
  const values = [...found, ...known].map((peer) => valueOn(peer, condition, context))
  if (values.some((value) => value !== undefined && !isError(value))) return false
  return found.length === 0 || values.some(isError)
}

/** Explains a condition that is an error on some peer, and has a value on none. */
async function explainError(condition: Expression, peers: Peers): Promise<Mistake[]> {
  const text = formatExpression(condition)
  const failureOn = (peer: Described): string[] => {
    const value = valueOn(peer, condition, peers.context)
    return isError(value) ? [value.reason] : []
  }
  const working = await peers.findOne(`!isUndefined(${text}) && !isError(${text})`)
  if (working === undefined || working.length > 0) return []
  const listed = [...peers.found, ...peers.known].filter((peer) => failureOn(peer).length > 0)
  const failing = listed.length > 0 ? listed : ((await peers.findOne(`isError(${text})`)) ?? [])
  const [reason] = failing.flatMap(failureOn)
  if (reason === undefined) return []
  const suggestion = suggestExpression(
    text,
    failing.map(({ attributes }) => attributes),
  )
  const message = `resourceDiscovery: no peer can evaluate \`${text}\`: ${reason}`
  const error = new RoostError('USAGE', suggestion ? `${message}; did you mean \`${suggestion}\`?` : message, {
    hint: 'compare numbers with numbers and text with text, and use member() for lists',
    data: { expression: text, ...(suggestion && { suggestion }) },
  })
  return [{ error, subject: text, isLikely: true }]
}

function valueOn({ attributes }: Described, condition: Expression, context: EvaluationContext) {
  const scope = scopeOf(attributes)
  return evaluate(condition, { my: scope, target: scope }, context)
}
