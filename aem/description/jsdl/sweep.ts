import { LISTED_COUNT_MAX } from '../../protocol/index.ts'
import type { Draft } from '../draft.ts'
import { quote, type Template } from '../shell.ts'
import { SWEEP } from './names.ts'
import { findTargets, type Target } from './path.ts'
import type { Element } from './xml.ts'

/** The values of one assignment, from a loop or a list. */
interface Values {
  readonly count: number
  /** Returns shell text for the value at `position`, a shell arithmetic expression. */
  readonly at: (position: string) => string
  readonly valueAt: (position: number) => string
}

interface Change extends Target {
  readonly variable: string
}

/**
 * Translates a parameter sweep (GFD.149) into an array indexed from 0. Assignments in one `Sweep` advance together; a
 * nested sweep runs through all its values for each outer value. Each element computes its values in shell variables.
 */
export class Sweep {
  readonly #changes = new Map<Element, Change[]>()
  readonly #used = new Set<Element>()
  /** For each variable, a function from an array index to its value. */
  readonly #values = new Map<string, (index: number) => string>()
  readonly #count: number
  readonly #draft: Draft
  /** Shell commands that set the variables. */
  readonly before: readonly string[]

  constructor(root: Element, draft: Draft) {
    this.#draft = draft
    const before: string[] = []
    const sweeps = sweepsIn(root)
    const read = (sweep: Element, isOutermost: boolean): number => {
      const [inner, another] = sweepsIn(sweep)
      if (another) throw draft.unsupported(another.origin, 'a sweep can contain only one nested sweep')
      const innerCount = inner ? read(inner, false) : 1
      const assignments = sweep.children.filter((one) => one.name === 'Assignment')
      if (assignments.length === 0) throw draft.fault(sweep.origin, 'expected an `Assignment`')
      const counts = assignments.map((assignment) => {
        const variable = `SWEEP_${before.length + 1}`
        const values = valuesOf(assignment, draft)
        for (const target of targetsOf(assignment, root, draft)) this.#add({ ...target, variable })
        const round = innerCount === 1 ? 'ROOST_ARRAY_INDEX' : `ROOST_ARRAY_INDEX / ${innerCount}`
        before.push(`${variable}=${values.at(isOutermost ? round : `${round} % ${values.count}`)}`)
        this.#values.set(variable, (index) => values.valueAt(Math.floor(index / innerCount) % values.count))
        return values.count
      })
      if (new Set(counts).size > 1)
        throw draft.fault(sweep.origin, 'all assignments in a sweep must have the same number of values')
      return counts[0]! * innerCount
    }
    if (sweeps[1])
      throw draft.unsupported(sweeps[1].origin, 'only one top-level sweep is supported; sweeps can be nested')
    this.#count = sweeps[0] ? read(sweeps[0], true) : 1
    if (sweeps[0] && this.#count > LISTED_COUNT_MAX)
      throw draft.fault(sweeps[0].origin, `a sweep can have at most ${LISTED_COUNT_MAX} elements`)
    if (sweeps[0]) draft.set(['array'], `0-${this.#count - 1}`, sweeps[0].origin)
    this.before = before
  }

  #add(change: Change): void {
    const changes = this.#changes.get(change.element) ?? []
    // Overlaps are rejected later, in `template`. Even two changes are rare, so the limit only stops abuse.
    if (changes.length === CHANGES_COUNT_MAX)
      throw this.#draft.fault(change.element.origin, `at most ${CHANGES_COUNT_MAX} assignments can change one element`)
    this.#changes.set(change.element, [...changes, change])
  }

  /** Returns an element's text as a template with its swept parts as variables. */
  template(element: Element): Template {
    this.#used.add(element)
    const changes = (this.#changes.get(element) ?? []).toSorted((one, other) => one.start - other.start)
    const parts: (string | { variable: string })[] = []
    let at = 0
    for (const { start, end, variable } of changes) {
      if (start < at) throw this.#draft.fault(element.origin, 'two assignments change the same characters')
      parts.push(element.text.slice(at, start), { variable })
      at = end
    }
    return [...parts, element.text.slice(at)].filter((part) => part !== '')
  }

  /** Like `template`, but trims surrounding whitespace. */
  name(element: Element): Template {
    const template = this.template(element)
    const last = template.length - 1
    return template
      .map((part, index) => (typeof part === 'string' && index === 0 ? part.trimStart() : part))
      .map((part, index) => (typeof part === 'string' && index === last ? part.trimEnd() : part))
      .filter((part) => part !== '')
  }

  /** Returns an element's trimmed text for each array index, or just once if the sweep does not change it. */
  texts(element: Element): string[] {
    const template = this.name(element)
    const length = this.#changes.has(element) ? this.#count : 1
    return Array.from({ length }, (_, index) =>
      template.map((part) => (typeof part === 'string' ? part : this.#values.get(part.variable)?.(index))).join(''),
    )
  }

  /** Returns an element's trimmed text. Throws if the sweep changes it. */
  text(element: Element): string {
    if (this.#changes.has(element)) throw this.#draft.unsupported(element.origin, FIXED)
    return element.text.trim()
  }

  /** Throws if the sweep changes an element that was not read as a template. */
  refuseOthers(): void {
    for (const element of this.#changes.keys())
      if (!this.#used.has(element)) throw this.#draft.unsupported(element.origin, FIXED)
  }
}

const FIXED = 'a sweep cannot change this element'

/** Maximum number of assignments that change one element. */
const CHANGES_COUNT_MAX = 20

function sweepsIn(element: Element): readonly Element[] {
  return element.children.filter((child) => child.name === 'Sweep' && child.namespace === SWEEP)
}

function targetsOf(assignment: Element, root: Element, draft: Draft): readonly Target[] {
  return assignment.children
    .filter((one) => one.name === 'DocumentNode')
    .flatMap((node) => {
      const bindings = node.children.filter((one) => one.name === 'NamespaceBinding')
      const prefixes = new Map(bindings.map(({ attributes }) => [attributes['prefix'] ?? '', attributes['ns'] ?? '']))
      const match = node.children.find((one) => one.name === 'Match')
      if (!match) throw draft.fault(node.origin, 'expected a `Match`')
      return findTargets(root, match.text, { prefixes, draft, origin: match.origin })
    })
}

function valuesOf(assignment: Element, draft: Draft): Values {
  const given = assignment.children.find((one) => one.name !== 'DocumentNode')
  if (!given) throw draft.fault(assignment.origin, 'expected `Values`, `LoopInteger` or `LoopDouble`')
  if (given.name === 'Values')
    return listed(
      given.children.filter((one) => one.name === 'Value').map((one) => one.text),
      given,
      draft,
    )
  if (given.name !== 'LoopInteger' && given.name !== 'LoopDouble')
    throw draft.unsupported(given.origin, 'unsupported sweep function')
  const [start, end, step] = [['start'], ['end'], ['step', '1']].map(([name, usual]) =>
    Number(given.attributes[name!] ?? usual ?? NaN),
  ) as [number, number, number]
  const isInteger = given.name === 'LoopInteger'
  const count = Math.floor((end - start) / step + (isInteger ? 0 : 1e-9)) + 1
  if (!(count >= 1) || (isInteger && ![start, end, step].every(Number.isSafeInteger)))
    throw draft.fault(
      given.origin,
      'expected numeric `start`, `end` and `step` attributes that give at least one value',
    )
  if (count > LISTED_COUNT_MAX) throw draft.fault(given.origin, `a sweep can have at most ${LISTED_COUNT_MAX} elements`)
  const left = new Set(
    given.children.filter((one) => one.name === 'Exception').map((one) => Number(one.attributes['value'])),
  )
  if (isInteger && left.size === 0)
    return {
      count,
      valueAt: (position) => String(start + step * position),
      at: (position) => `$((${start} + ${step === 1 ? position : `${step} * (${position})`}))`,
    }
  const values = Array.from({ length: count }, (_, index) => Number((start + step * index).toPrecision(12)))
  return listed(values.filter((value) => !left.has(value)).map(String), given, draft)
}

function listed(values: readonly string[], given: Element, draft: Draft): Values {
  if (values.length === 0) throw draft.fault(given.origin, 'expected at least one value')
  const cases = values.map((value, index) => `(${index}) printf %s ${quote(value)};;`)
  return {
    count: values.length,
    valueAt: (position) => values[position] ?? '',
    at: (position) => `$(case $((${position})) in ${cases.join(' ')} esac)`,
  }
}
