;; A sum of products in GF(256), for many bytes at once (Plank, Greenan and Miller, FAST 2013).
;; scripts/generate.sh compiles it to src/gen/ringfs/dot-kernel.ts.
(module
  (memory (export "memory") 12)

  ;; target[i] = sum over j < count of coefficient[j] * sources[j * stride + i], for i < length.
  ;; Each coefficient has 32 bytes at `tables`: its products with 0 to 15, then with 16 times these.
  ;; `length` is a multiple of 32, and `count` is at least 1.
  (func (export "dot")
    (param $tables i32) (param $sources i32) (param $stride i32) (param $count i32)
    (param $target i32) (param $length i32)
    (local $at i32) (local $table i32) (local $source i32) (local $left i32)
    (local $low v128) (local $high v128) (local $nibble v128)
    (local $a v128) (local $b v128) (local $sumA v128) (local $sumB v128)
    (local.set $nibble (i8x16.splat (i32.const 15)))
    (loop $bytes
      (local.set $sumA (v128.const i64x2 0 0))
      (local.set $sumB (v128.const i64x2 0 0))
      (local.set $table (local.get $tables))
      (local.set $source (i32.add (local.get $sources) (local.get $at)))
      (local.set $left (local.get $count))
      (loop $products
        (local.set $low (v128.load (local.get $table)))
        (local.set $high (v128.load offset=16 (local.get $table)))
        (local.set $a (v128.load (local.get $source)))
        (local.set $b (v128.load offset=16 (local.get $source)))
        (local.set $sumA
          (v128.xor (local.get $sumA)
            (v128.xor
              (i8x16.swizzle (local.get $low) (v128.and (local.get $a) (local.get $nibble)))
              (i8x16.swizzle (local.get $high)
                (v128.and (i16x8.shr_u (local.get $a) (i32.const 4)) (local.get $nibble))))))
        (local.set $sumB
          (v128.xor (local.get $sumB)
            (v128.xor
              (i8x16.swizzle (local.get $low) (v128.and (local.get $b) (local.get $nibble)))
              (i8x16.swizzle (local.get $high)
                (v128.and (i16x8.shr_u (local.get $b) (i32.const 4)) (local.get $nibble))))))
        (local.set $table (i32.add (local.get $table) (i32.const 32)))
        (local.set $source (i32.add (local.get $source) (local.get $stride)))
        (br_if $products (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
      (v128.store (i32.add (local.get $target) (local.get $at)) (local.get $sumA))
      (v128.store offset=16 (i32.add (local.get $target) (local.get $at)) (local.get $sumB))
      (br_if $bytes (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 32))) (local.get $length))))))
