export {
  GroupClient,
  type AskOptions,
  type ChangeOptions,
  type GroupClientDependencies,
  type GroupClientOptions,
  type GroupEnv,
} from './client.ts'
