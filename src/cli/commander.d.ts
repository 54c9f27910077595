// These typings derive the arguments and flags of a command from its definition.
declare module 'commander' {
  export * from '@commander-js/extra-typings';
}
