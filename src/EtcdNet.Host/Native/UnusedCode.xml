<!--
  Library methods that EtcdNet never runs, but that the compiler cannot prove unused. It replaces their bodies with an
  exception and omits what only they need, which would otherwise stay in the memory of every member.
-->
<linker>
  <!-- FASTER serializes only keys and values that are objects. Ours are structures. -->
  <assembly fullname="FASTER.core">
    <type fullname="FASTER.core.DataContractObjectSerializer`1">
      <method signature="System.Void Serialize(T&amp;)" body="remove" />
      <method signature="System.Void Deserialize(T&amp;)" body="remove" />
    </type>
  </assembly>
  <!-- CertificateKey verifies the signatures of certificates and revocation lists. -->
  <assembly fullname="BouncyCastle.Cryptography">
    <type fullname="Org.BouncyCastle.Security.SignerUtilities">
      <method signature="Org.BouncyCastle.Crypto.ISigner GetSignerForMechanism(System.String)" body="remove" />
    </type>
  </assembly>
</linker>
