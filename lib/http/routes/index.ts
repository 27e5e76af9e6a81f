export { body, errorSchema, failure, json, jsonBody, success } from './content.ts'
export {
  createRouter,
  describeRoutes,
  invalidRequest,
  route,
  routeTable,
  rulesOf,
  type Declared,
} from './declaration.ts'
export { unreachedSchema } from './unreached.ts'
