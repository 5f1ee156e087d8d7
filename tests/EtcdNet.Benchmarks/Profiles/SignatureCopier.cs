using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;

namespace EtcdNet.Benchmarks.Profiles;

/// <summary>
/// Copies a signature (ECMA-335, II.23.2) from one assembly to another, changing only the type tokens.
/// </summary>
internal sealed class SignatureCopier(DefinedType owner, ReferenceWriter references, BlobBuilder output)
{
    private const int IsGeneric = 0x10;

    /// <summary>Copies a method signature: the return type and the parameters.</summary>
    public void CopyMethod(ref BlobReader source)
    {
        byte convention = source.ReadByte();
        output.WriteByte(convention);
        if ((convention & IsGeneric) != 0)
            CopyNumber(ref source);
        int parameters = CopyNumber(ref source);
        for (int i = 0; i <= parameters; i++)
            CopyType(ref source);
    }

    private int CopyNumber(ref BlobReader source)
    {
        int number = source.ReadCompressedInteger();
        output.WriteCompressedInteger(number);
        return number;
    }

    private void CopyType(ref BlobReader source)
    {
        int code = CopyNumber(ref source);
        switch ((SignatureTypeCode)code)
        {
            case (SignatureTypeCode)SignatureTypeKind.Class or (SignatureTypeCode)SignatureTypeKind.ValueType:
                CopyReference(ref source);
                break;
            case SignatureTypeCode.RequiredModifier or SignatureTypeCode.OptionalModifier:
                CopyReference(ref source);
                CopyType(ref source);
                break;
            case SignatureTypeCode.SZArray or SignatureTypeCode.Pointer or SignatureTypeCode.ByReference or SignatureTypeCode.Pinned or SignatureTypeCode.Sentinel:
                CopyType(ref source);
                break;
            case SignatureTypeCode.GenericTypeParameter or SignatureTypeCode.GenericMethodParameter:
                CopyNumber(ref source);
                break;
            case SignatureTypeCode.GenericTypeInstance:
                CopyType(ref source);
                for (int left = CopyNumber(ref source); left > 0; left--)
                    CopyType(ref source);
                break;
            case SignatureTypeCode.Array:
                CopyShape(ref source);
                break;
            case SignatureTypeCode.FunctionPointer:
                CopyMethod(ref source);
                break;
        }
    }

    private void CopyShape(ref BlobReader source)
    {
        CopyType(ref source);
        CopyNumber(ref source);
        for (int list = 0; list < 2; list++)
        {
            for (int left = CopyNumber(ref source); left > 0; left--)
                CopyNumber(ref source);
        }
    }

    private void CopyReference(ref BlobReader source) =>
        output.WriteCompressedInteger(CodedIndex.TypeDefOrRefOrSpec(references.Type(owner.Reader, owner.Assembly, source.ReadTypeHandle())));
}
