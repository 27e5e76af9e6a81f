import { isAlias, isMap, isNode, isScalar, isSeq, type Document, type Node } from 'yaml'

const DEPTH_MAX = 100
/** What aliases may add to a file: enough for thousands of jobs to share a block, too little for a YAML bomb. */
const ALIASED_VALUES_MAX = 100_000
const ALIASED_CHARS_MAX = 4 * 1024 * 1024

export const NESTED_TOO_DEEPLY = `values are nested more than ${DEPTH_MAX} levels deep`

/**
 * Replaces each alias with the node that it refers to, and throws `errorAt` for duplicate keys, deep nesting and alias
 * bombs. The parser's own checks take quadratic time, and its alias errors have no position.
 */
export function resolveTrees(documents: readonly Document[], errorAt: (node: Node, message: string) => Error): void {
  const anchors = new Map<string, Node>()
  const ancestors = new Set<Node>()
  const aliased = { values: 0, chars: 0 }

  function countExpansion(alias: Node, node: unknown, depth: number): void {
    if (depth > DEPTH_MAX) throw errorAt(alias, NESTED_TOO_DEEPLY)
    if (isScalar(node)) aliased.chars += node.source?.length ?? 0
    if (++aliased.values > ALIASED_VALUES_MAX || aliased.chars > ALIASED_CHARS_MAX)
      throw errorAt(
        alias,
        `aliases expand to more than ${ALIASED_VALUES_MAX} values or ${ALIASED_CHARS_MAX} characters`,
      )
    const children = isMap(node) ? node.items.flatMap(({ key, value }) => [key, value]) : isSeq(node) ? node.items : []
    for (const child of children) countExpansion(alias, child, depth + 1)
  }

  function resolve(node: unknown): unknown {
    if (!isNode(node)) return node
    if (ancestors.size > DEPTH_MAX) throw errorAt(node, NESTED_TOO_DEEPLY)
    if (isAlias(node)) {
      const target = anchors.get(node.source)
      if (!target) throw errorAt(node, `\`*${node.source}\` refers to no anchor; if it is a file pattern, quote it`)
      if (ancestors.has(target)) throw errorAt(node, `\`*${node.source}\` refers to a value that contains it`)
      countExpansion(node, target, ancestors.size)
      return target
    }
    if (node.anchor) anchors.set(node.anchor, node)
    ancestors.add(node)
    if (isSeq(node)) node.items = node.items.map(resolve)
    if (isMap(node)) {
      const keys = new Set<string>()
      for (const pair of node.items) {
        const resolved = resolve(pair.key)
        const key = String(resolved)
        if (keys.has(key)) throw errorAt(isNode(pair.key) ? pair.key : node, `duplicate key \`${key}\``)
        keys.add(key)
        pair.key = resolved
        pair.value = resolve(pair.value)
      }
    }
    ancestors.delete(node)
    return node
  }

  for (const { contents } of documents) {
    anchors.clear()
    resolve(contents)
  }
}
