import { posix } from 'node:path'
import { asRoostError, evaluate, isTrue, parseExpression, scopeOf, type Attributes } from '../../../../overlay/index.ts'
import { expandHostList } from '../../../protocol/index.ts'
import type { Origin } from '../../draft.ts'
import type { ReadOptions } from '../../job-text.ts'
import { invalid, slurmBytes, type Options } from './options.ts'

/** A longer host list is reduced to the nodes that exist, to keep the expression short. */
const HOSTS_LISTED_MAX = 200
const TOKENS_COUNT_MAX = 200
const EXPECTED = 'expected features such as `intel`, `a&b`, `a|b`, `[a|b]` or `[a*2&b*1]`'

/**
 * Translates the options that select nodes. roost applies one expression to all nodes of a job, so a condition on only
 * some of them is met by choosing the nodes at submission.
 */
export class NodeSelection {
  readonly #options: Options
  readonly #invocation: ReadOptions
  readonly #conditions: string[]
  readonly #constraint: Constraint | undefined
  readonly #hostsOption: string
  readonly #hosts: readonly string[]

  /** `conditions` are the expressions of the job and its queue, if they have any. */
  constructor(options: Options, invocation: ReadOptions, conditions: readonly unknown[]) {
    this.#options = options
    this.#invocation = invocation
    this.#conditions = conditions.filter((one) => typeof one === 'string')
    this.#hostsOption = options.has('nodefile') ? 'nodefile' : 'nodelist'
    this.#hosts = this.#readHosts(this.#hostsOption)
    this.#constraint = options.with('constraint', ({ value, origin }) => {
      const constraint = parseConstraint(value)
      this.require(constraint.expression, origin)
      const nodes = invocation.nodes?.() ?? []
      if (nodes.length > 0 && matching(nodes, constraint.expression).length === 0)
        options.draft.note(
          origin,
          "no node has these features; list them in a node's `Features` label, or submit with --constraint=",
        )
      return constraint
    })
    const excluded = this.#readHosts('exclude')
    options.with('exclude', ({ origin }) => this.require(`!${this.#isOneOf(excluded)}`, origin))
    options.with('batch', ({ value, origin }) => {
      this.require(parseConstraint(value).expression, origin)
      options.draft.note(origin, "all of the job's nodes must have these features")
    })
    options.with('tmp', ({ value, origin }) => options.draft.require(`FreeDisk >= ${slurmBytes(value)}`, origin))
    options.translate('prefer', ['rank'], (value) => `${parseConstraint(value).expression} ? 1 : 0`)
  }

  /** The number of nodes that the options name or count. */
  get impliedCount(): number {
    return Math.max(
      1,
      this.#hosts.length,
      (this.#constraint?.quotas ?? []).reduce((sum, { count }) => sum + count, 0),
    )
  }

  require(expression: string, origin: Origin): void {
    this.#options.draft.require(expression, origin)
    this.#conditions.push(expression)
  }

  /** Returns the known nodes that a job of `count` nodes may use and that satisfy `size`. */
  candidates(count: number, size: string): readonly Attributes[] {
    const listed = count <= this.#hosts.length ? [this.#isOneOf(this.#hosts)] : []
    return [size, ...this.#conditions, ...listed].reduce(matching, this.#invocation.nodes?.() ?? [])
  }

  /** Adds the conditions that depend on the final number of nodes. */
  finish(count: number, size: string): void {
    const { alternatives = [], quotas = [] } = this.#constraint ?? {}
    const hosts = { expression: this.#isOneOf(this.#hosts), count: this.#hosts.length }
    const partial: Quota[] = []
    const apply = (quota: Quota, origin: Origin): void => {
      if (quota.count < count) partial.push(quota)
      else this.require(quota.expression, origin)
    }
    this.#options.with(this.#hostsOption, ({ origin }) => apply(hosts, origin))
    this.#options.with('constraint', ({ origin }) => {
      for (const quota of quotas) apply(quota, origin)
      if (count === 1 || alternatives.length === 0) return
      const nodes = this.candidates(count, size)
      this.require(alternatives.find((one) => matching(nodes, one).length >= count) ?? alternatives[0]!, origin)
    })
    if (partial.length > 0)
      this.#options.with(partial.includes(hosts) ? this.#hostsOption : 'constraint', ({ origin }) =>
        this.#pin(partial, count, size, origin),
      )
  }

  #pin(quotas: readonly Quota[], count: number, size: string, origin: Origin): void {
    const nodes = this.candidates(count, size)
    const chosen = new Set<Attributes>()
    const take = (quota: Quota): boolean => {
      const found = matching(nodes, quota.expression).filter((node) => !chosen.has(node))
      for (const node of found.slice(0, quota.count)) chosen.add(node)
      return found.length >= quota.count
    }
    if (quotas.every(take) && chosen.size <= count && take({ expression: 'true', count: count - chosen.size })) {
      const names = [...chosen].map((node) => String(node['Name']))
      this.require(this.#isOneOf(names), origin)
      this.#options.draft.note(origin, `the job will run on ${names.join(', ')}`)
    } else {
      for (const { expression } of quotas) this.require(expression, origin)
      this.#options.draft.note(origin, `the grid has no such set of nodes, so this is required of all ${count}`)
    }
  }

  #isOneOf(hosts: readonly string[]): string {
    const known = hosts.length > HOSTS_LISTED_MAX && new Set(this.#invocation.nodes?.().flatMap(namesOf))
    const listed = known ? hosts.filter((host, index) => index < HOSTS_LISTED_MAX || known.has(host)) : hosts
    const name = listed.some((host) => host.includes('.')) ? 'Name' : 'split(Name, ".")[0]'
    return `member(${name}, {${listed.map((host) => JSON.stringify(host)).join(', ')}})`
  }

  #readHosts(name: string): readonly string[] {
    const read = (value: string): string =>
      name === 'nodefile' || value.includes('/')
        ? readLocalFile(value, this.#invocation).replaceAll(/#.*|\*\d+/g, '')
        : value
    return this.#options.with(name, ({ value }) => expandHosts(read(value))) ?? []
  }
}

export function readLocalFile(path: string, { files, directory }: ReadOptions): string {
  if (!files || directory === undefined) throw invalid(`${path} can be read only when the job is submitted`)
  return files.read(posix.resolve(directory, path))
}

function namesOf(node: Attributes): string[] {
  return [String(node['Name']), String(node['Name']).replace(/\..*/, '')]
}

function matching(nodes: readonly Attributes[], text: string): readonly Attributes[] {
  const expression = parseExpression(text)
  return nodes.filter((node) => isTrue(evaluate(expression, { my: scopeOf(node), target: scopeOf(node) })))
}

/** Expands a list such as `a,n[01-03,7]` into distinct names. */
function expandHosts(list: string): string[] {
  try {
    return [...new Set(expandHostList(list))]
  } catch (thrown) {
    throw invalid(asRoostError(thrown).message)
  }
}

/** A `--constraint`, translated into node expressions. */
interface Constraint {
  /** What every node must satisfy. */
  readonly expression: string
  /** From `[a|b]`: all nodes must satisfy the same one of these. */
  readonly alternatives: readonly string[]
  /** From `a*2`: conditions on some of the nodes. */
  readonly quotas: readonly Quota[]
}

interface Quota {
  readonly expression: string
  readonly count: number
}

/** Parses a list of features. As in Slurm, `&` and `|` have the same precedence and apply from left to right. */
function parseConstraint(text: string): Constraint {
  const tokens: string[] = text.match(/[\w.:=+@/-]+|\*\d{1,6}|\S/g) ?? []
  if (tokens.length > TOKENS_COUNT_MAX) throw invalid('the list of features is too long')
  const alternatives: string[] = []
  const quotas: Quota[] = []
  const readTerm = (): string => {
    const token = tokens.shift() ?? ''
    const expression = token === '(' ? readList(')') : token === '[' ? readList(']') : featureExpression(token)
    if (!/^\*\d/.test(tokens[0] ?? '')) return expression
    quotas.push({ expression, count: Number(tokens.shift()!.slice(1)) })
    return 'true'
  }
  const readList = (end: string | undefined): string => {
    let expression = readTerm()
    for (let operator = tokens.shift(); operator !== end; operator = tokens.shift()) {
      if (operator !== '|' && operator !== '&' && operator !== ',') throw invalid(EXPECTED)
      const term = readTerm()
      if (end === ']' && operator === '|') alternatives.push(...(alternatives.length === 0 ? [expression] : []), term)
      expression = `(${expression} ${operator === '|' ? '||' : '&&'} ${term})`
    }
    return expression
  }
  return { expression: readList(undefined), alternatives, quotas }
}

/** A node has a feature if its `Features` label lists it, a label of that name is true, or its hardware is so named. */
function featureExpression(feature: string): string {
  if (!/^\w/.test(feature)) throw invalid(EXPECTED)
  const word = `(^|[ ,-])${feature.replaceAll(/[.+]/g, '[$&]')}([ ,(-]|$)`
  const tests = [
    `member("${feature}", Features)`,
    `stringListIMember("${feature}", Features)`,
    `'${feature}'`,
    /^gpu$/i.test(feature)
      ? '(Gpus > 0)'
      : `regexp("${word}", strcat(Arch ?: "", " cpu ", CpuModel ?: "", " ", GpuModel ?: ""), "i")`,
  ]
  return `(${tests.map((test) => `${test} =?= true`).join(' || ')})`
}
