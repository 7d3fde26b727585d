//go:build !purego

#include "textflag.h"

// This file implements section 3.4 of RFC 1321 for eight messages. Each register holds one word of every message.
//
//	Y0-Y3   the state: A, B, C and D
//	Y4-Y11  temporary values
//	Y12     all ones
//	AX      the state at the start of the block
//	BX      the pointers to the messages
//	DX      the offset of the block in each message
//	DI      the 16 words of the block, on the stack
//	R8      the table of sines

// LOAD reads four words of a lane and of the lane four places later into the halves of register y.
#define LOAD(lane, word, x, y) \
	MOVQ        (lane*8)(BX), SI;      \
	VMOVDQU     (word*4)(SI)(DX*1), x; \
	MOVQ        (lane*8+32)(BX), SI;   \
	VINSERTI128 $1, (word*4)(SI)(DX*1), y, y

// TRANSPOSE stores four words of the block, with one vector for each word.
#define TRANSPOSE(word) \
	LOAD(0, word, X4, Y4);            \
	LOAD(1, word, X5, Y5);            \
	LOAD(2, word, X6, Y6);            \
	LOAD(3, word, X7, Y7);            \
	VPUNPCKLDQ  Y5, Y4, Y8;           \
	VPUNPCKHDQ  Y5, Y4, Y9;           \
	VPUNPCKLDQ  Y7, Y6, Y10;          \
	VPUNPCKHDQ  Y7, Y6, Y11;          \
	VPUNPCKLQDQ Y10, Y8, Y4;          \
	VPUNPCKHQDQ Y10, Y8, Y5;          \
	VPUNPCKLQDQ Y11, Y9, Y6;          \
	VPUNPCKHQDQ Y11, Y9, Y7;          \
	VMOVDQU     Y4, (word*32)(DI);    \
	VMOVDQU     Y5, (word*32+32)(DI); \
	VMOVDQU     Y6, (word*32+64)(DI); \
	VMOVDQU     Y7, (word*32+96)(DI)

// STEP computes a = b + ((a + Y4 + X[k] + T[i]) <<< s).
#define STEP(a, b, k, s, i) \
	VPBROADCASTD (i*4)(R8), Y5;      \
	VPADDD       (k*32)(DI), Y5, Y5; \
	VPADDD       Y5, a, a;           \
	VPADDD       Y4, a, a;           \
	VPSLLD       $s, a, Y5;          \
	VPSRLD       $(32-s), a, a;      \
	VPOR         Y5, a, a;           \
	VPADDD       b, a, a

// FF is a step of round 1, whose function is d ^ (b & (c ^ d)).
#define FF(a, b, c, d, k, s, i) \
	VPXOR c, d, Y4;  \
	VPAND b, Y4, Y4; \
	VPXOR d, Y4, Y4; \
	STEP(a, b, k, s, i)

// GG is a step of round 2, whose function is (c & ^d) + (b & d).
#define GG(a, b, c, d, k, s, i) \
	VPANDN c, d, Y4; \
	VPADDD Y4, a, a; \
	VPAND  b, d, Y4; \
	STEP(a, b, k, s, i)

// HH is a step of round 3, whose function is b ^ c ^ d.
#define HH(a, b, c, d, k, s, i) \
	VPXOR c, d, Y4;  \
	VPXOR b, Y4, Y4; \
	STEP(a, b, k, s, i)

// II is a step of round 4, whose function is c ^ (b | ^d).
#define II(a, b, c, d, k, s, i) \
	VPXOR Y12, d, Y4; \
	VPOR  b, Y4, Y4;  \
	VPXOR c, Y4, Y4;  \
	STEP(a, b, k, s, i)

// func hashLanes(words *[4][lanes]uint32, data *[lanes]*byte, n int)
TEXT ·hashLanes(SB), 0, $544-24
	MOVQ     words+0(FP), AX
	MOVQ     data+8(FP), BX
	MOVQ     n+16(FP), CX
	XORQ     DX, DX
	LEAQ     31(SP), DI
	ANDQ     $-32, DI
	LEAQ     ·sines(SB), R8
	VPCMPEQD Y12, Y12, Y12
	VMOVDQU  0(AX), Y0
	VMOVDQU  32(AX), Y1
	VMOVDQU  64(AX), Y2
	VMOVDQU  96(AX), Y3

block:
	TRANSPOSE(0)
	TRANSPOSE(4)
	TRANSPOSE(8)
	TRANSPOSE(12)

	FF(Y0, Y1, Y2, Y3, 0, 7, 0)
	FF(Y3, Y0, Y1, Y2, 1, 12, 1)
	FF(Y2, Y3, Y0, Y1, 2, 17, 2)
	FF(Y1, Y2, Y3, Y0, 3, 22, 3)
	FF(Y0, Y1, Y2, Y3, 4, 7, 4)
	FF(Y3, Y0, Y1, Y2, 5, 12, 5)
	FF(Y2, Y3, Y0, Y1, 6, 17, 6)
	FF(Y1, Y2, Y3, Y0, 7, 22, 7)
	FF(Y0, Y1, Y2, Y3, 8, 7, 8)
	FF(Y3, Y0, Y1, Y2, 9, 12, 9)
	FF(Y2, Y3, Y0, Y1, 10, 17, 10)
	FF(Y1, Y2, Y3, Y0, 11, 22, 11)
	FF(Y0, Y1, Y2, Y3, 12, 7, 12)
	FF(Y3, Y0, Y1, Y2, 13, 12, 13)
	FF(Y2, Y3, Y0, Y1, 14, 17, 14)
	FF(Y1, Y2, Y3, Y0, 15, 22, 15)

	GG(Y0, Y1, Y2, Y3, 1, 5, 16)
	GG(Y3, Y0, Y1, Y2, 6, 9, 17)
	GG(Y2, Y3, Y0, Y1, 11, 14, 18)
	GG(Y1, Y2, Y3, Y0, 0, 20, 19)
	GG(Y0, Y1, Y2, Y3, 5, 5, 20)
	GG(Y3, Y0, Y1, Y2, 10, 9, 21)
	GG(Y2, Y3, Y0, Y1, 15, 14, 22)
	GG(Y1, Y2, Y3, Y0, 4, 20, 23)
	GG(Y0, Y1, Y2, Y3, 9, 5, 24)
	GG(Y3, Y0, Y1, Y2, 14, 9, 25)
	GG(Y2, Y3, Y0, Y1, 3, 14, 26)
	GG(Y1, Y2, Y3, Y0, 8, 20, 27)
	GG(Y0, Y1, Y2, Y3, 13, 5, 28)
	GG(Y3, Y0, Y1, Y2, 2, 9, 29)
	GG(Y2, Y3, Y0, Y1, 7, 14, 30)
	GG(Y1, Y2, Y3, Y0, 12, 20, 31)

	HH(Y0, Y1, Y2, Y3, 5, 4, 32)
	HH(Y3, Y0, Y1, Y2, 8, 11, 33)
	HH(Y2, Y3, Y0, Y1, 11, 16, 34)
	HH(Y1, Y2, Y3, Y0, 14, 23, 35)
	HH(Y0, Y1, Y2, Y3, 1, 4, 36)
	HH(Y3, Y0, Y1, Y2, 4, 11, 37)
	HH(Y2, Y3, Y0, Y1, 7, 16, 38)
	HH(Y1, Y2, Y3, Y0, 10, 23, 39)
	HH(Y0, Y1, Y2, Y3, 13, 4, 40)
	HH(Y3, Y0, Y1, Y2, 0, 11, 41)
	HH(Y2, Y3, Y0, Y1, 3, 16, 42)
	HH(Y1, Y2, Y3, Y0, 6, 23, 43)
	HH(Y0, Y1, Y2, Y3, 9, 4, 44)
	HH(Y3, Y0, Y1, Y2, 12, 11, 45)
	HH(Y2, Y3, Y0, Y1, 15, 16, 46)
	HH(Y1, Y2, Y3, Y0, 2, 23, 47)

	II(Y0, Y1, Y2, Y3, 0, 6, 48)
	II(Y3, Y0, Y1, Y2, 7, 10, 49)
	II(Y2, Y3, Y0, Y1, 14, 15, 50)
	II(Y1, Y2, Y3, Y0, 5, 21, 51)
	II(Y0, Y1, Y2, Y3, 12, 6, 52)
	II(Y3, Y0, Y1, Y2, 3, 10, 53)
	II(Y2, Y3, Y0, Y1, 10, 15, 54)
	II(Y1, Y2, Y3, Y0, 1, 21, 55)
	II(Y0, Y1, Y2, Y3, 8, 6, 56)
	II(Y3, Y0, Y1, Y2, 15, 10, 57)
	II(Y2, Y3, Y0, Y1, 6, 15, 58)
	II(Y1, Y2, Y3, Y0, 13, 21, 59)
	II(Y0, Y1, Y2, Y3, 4, 6, 60)
	II(Y3, Y0, Y1, Y2, 11, 10, 61)
	II(Y2, Y3, Y0, Y1, 2, 15, 62)
	II(Y1, Y2, Y3, Y0, 9, 21, 63)

	VPADDD  0(AX), Y0, Y0
	VPADDD  32(AX), Y1, Y1
	VPADDD  64(AX), Y2, Y2
	VPADDD  96(AX), Y3, Y3
	VMOVDQU Y0, 0(AX)
	VMOVDQU Y1, 32(AX)
	VMOVDQU Y2, 64(AX)
	VMOVDQU Y3, 96(AX)
	ADDQ    $64, DX
	CMPQ    DX, CX
	JLT     block

	VZEROUPPER
	RET
