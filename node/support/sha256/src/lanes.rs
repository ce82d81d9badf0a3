//! SHA-256 (FIPS 180-4) of several messages at once, with one message in each lane of a vector register.
//!
//! Neither `sha2` nor `ring` offers this. The code is portable, and the compiler vectorizes its loops over
//! the lanes.

use crate::INITIAL;

/// The number of messages that are hashed at once.
pub const LANES: usize = 8;

#[cfg(test)]
thread_local! {
    /// All paths give the same digests, so only this count shows that a test has reached AVX2.
    pub(crate) static AVX2_RUNS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// One word of each message.
type Words = [u32; LANES];

/// The first 32 fractional bits of the cube roots of the first 64 primes.
const ROUND_CONSTANTS: [u32; 64] = {
    let mut constants = [0; 64];
    let mut found = 0;
    let mut number = 2_u128;
    while found < 64 {
        let mut divisor = 2;
        while !number.is_multiple_of(divisor) {
            divisor += 1;
        }
        if divisor == number {
            constants[found] = cube_root(number << 96) as u32;
            found += 1;
        }
        number += 1;
    }
    constants
};

/// The cube root of a number below 2^120, rounded down.
const fn cube_root(number: u128) -> u128 {
    let mut root = 0_u128;
    let mut bit = 1 << 39;
    while bit > 0 {
        if (root | bit).pow(3) <= number {
            root |= bit;
        }
        bit >>= 1;
    }
    root
}

/// The number of blocks of a padded message.
pub(crate) fn block_count(message: &[u8]) -> usize {
    (message.len() + 9).div_ceil(64)
}

/// Whether the processor has vector registers that hold all lanes.
pub(crate) fn is_vectorized() -> bool {
    cfg_select! {
        target_arch = "x86_64" => { std::arch::is_x86_feature_detected!("avx2") }
        _ => { false }
    }
}

/// The digests of up to [`LANES`] messages. It takes as long as if every lane had the longest of them.
pub(crate) fn digest(messages: &[&[u8]]) -> [[u8; 32]; LANES] {
    #[cfg(target_arch = "x86_64")]
    #[expect(
        unsafe_code,
        reason = "instructions can only be selected at run time by an unsafe call"
    )]
    if is_vectorized() {
        // SAFETY: the function only requires AVX2, which was just detected.
        return unsafe { digest_with_avx2(messages) };
    }
    digest_portably(messages)
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn digest_with_avx2(messages: &[&[u8]]) -> [[u8; 32]; LANES] {
    #[cfg(test)]
    AVX2_RUNS.set(AVX2_RUNS.get() + 1);
    digest_portably(messages)
}

#[inline(always)]
fn digest_portably(messages: &[&[u8]]) -> [[u8; 32]; LANES] {
    let mut digests = [[0; 32]; LANES];
    let mut state = INITIAL.map(|word| [word; LANES]);
    let mut schedule = [[0; LANES]; 64];
    let longest = messages.iter().map(|message| block_count(message)).max();
    for number in 0..longest.unwrap_or(0) {
        for (lane, message) in (0..LANES).zip(messages) {
            let block = match message.as_chunks().0.get(number) {
                Some(whole) => whole,
                None => &padded_block(message, number),
            };
            for (words, bytes) in schedule.iter_mut().zip(block.as_chunks().0) {
                words[lane] = u32::from_le_bytes(*bytes);
            }
        }
        compress(&mut state, &mut schedule);
        for (lane, (digest, message)) in digests.iter_mut().zip(messages).enumerate() {
            if number + 1 == block_count(message) {
                for (bytes, words) in digest.as_chunks_mut().0.iter_mut().zip(&state) {
                    *bytes = words[lane].to_be_bytes();
                }
            }
        }
    }
    digests
}

/// A block that the message doesn't fill.
#[inline(always)]
fn padded_block(message: &[u8], number: usize) -> [u8; 64] {
    let mut block = [0; 64];
    if let Some(rest) = message.get(64 * number..) {
        block[..rest.len()].copy_from_slice(rest);
        block[rest.len()] = 0x80;
    }
    if number + 1 == block_count(message) {
        block[56..].copy_from_slice(&(8 * message.len() as u64).to_be_bytes());
    }
    block
}

/// The compression function. The first 16 words of `schedule` hold the blocks, read as little-endian.
#[inline(always)]
fn compress(state: &mut [Words; 8], schedule: &mut [Words; 64]) {
    let words = schedule.as_flattened_mut();
    for word in &mut words[..16 * LANES] {
        *word = word.swap_bytes();
    }
    for at in 16 * LANES..64 * LANES {
        let earlier = |rounds: usize| words[at - rounds * LANES];
        let x = earlier(15);
        let y = earlier(2);
        words[at] = (x.rotate_right(7) ^ x.rotate_right(18) ^ (x >> 3))
            .wrapping_add(y.rotate_right(17) ^ y.rotate_right(19) ^ (y >> 10))
            .wrapping_add(earlier(7))
            .wrapping_add(earlier(16));
    }
    let mut working = *state;
    for (words, constants) in schedule
        .as_chunks::<4>()
        .0
        .iter()
        .zip(ROUND_CONSTANTS.as_chunks::<4>().0)
    {
        for lane in 0..LANES {
            let mut variables = std::array::from_fn(|variable| working[variable][lane]);
            for (words, constant) in words.iter().zip(constants) {
                variables = round(variables, words[lane].wrapping_add(*constant));
            }
            for (words, variable) in working.iter_mut().zip(variables) {
                words[lane] = variable;
            }
        }
    }
    for (word, more) in state.as_flattened_mut().iter_mut().zip(working.as_flattened()) {
        *word = word.wrapping_add(*more);
    }
}

#[inline(always)]
fn round([a, b, c, d, e, f, g, h]: [u32; 8], input: u32) -> [u32; 8] {
    let first = (h.wrapping_add(input))
        .wrapping_add((e & f) ^ (!e & g))
        .wrapping_add(e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25));
    let second = (a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22))
        .wrapping_add((a & b) ^ (a & c) ^ (b & c));
    [
        first.wrapping_add(second),
        a,
        b,
        c,
        d.wrapping_add(first),
        e,
        f,
        g,
    ]
}
