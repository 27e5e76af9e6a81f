export { parseYaml } from './parse-yaml.ts'
export { NESTED_TOO_DEEPLY, resolveTrees } from './yaml-tree.ts'
